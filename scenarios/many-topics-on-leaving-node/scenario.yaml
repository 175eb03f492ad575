# yaml-language-server: $schema=../schema/scenario.v1.json
# Decommissions a broker that holds replicas of 300 topics, all under load.
apiVersion: scenario/v1
id: many-topics-on-leaving-node
title: Decommission a broker that holds hundreds of partitions
description: >-
  Four brokers with 400 reliable topics, so that each broker holds about 300 replicas. Records go to every topic all the time. One
  broker is decommissioned by one request: it hands over what it leads, its replicas get another home, and it ends by itself.
risk: destructive
setups: [process, container]
deadline: 6m
cluster: {brokers: 4}

params:
  topics: {type: int, default: 400, min: 4, max: 1000, doc: "reliable topics under load"}
  rate: {type: int, default: 1, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap, ms"}

setup:
  - {id: cluster, title: Start 4 brokers, use: cluster.start, otherwise: "all must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    with: {name: /default/many-, count: "${params.topics}", dispatch: reliable}
  - id: load
    title: Start the load on all topics
    use: load.start
    with: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}
  - id: warm
    title: Write records, and see a baseline
    use: load.wait
    with: {load: "${load.id}", acked: "${params.topics * params.rate * 2}"}
  - {id: same_before, title: Compare the replicas of every partition, use: replicas.verify, until: {path: unknown, op: "==", value: 0, every: 1s, within: 30s}}

aspects:
  - id: leave
    title: It leaves with everything that it holds
    steps:
      - {id: left, title: Decommission the last broker, use: cluster.decommission, with: {brokers: ["${cluster.last}"], within: 2m}, timeout: 2m, otherwise: "`ister admin cluster moves` shows what still moves"}
      - {id: status, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: topics_left, title: List the topics, use: topic.list, with: {prefix: /default/many-}}
      - {id: during, title: Look at the load meanwhile, use: load.during, with: {load: "${load.id}", step: left, settle: 1s}}
      - {id: after, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.topics}"}}
      - {id: same, title: Compare the replicas again, use: replicas.verify, until: {path: unknown, op: "==", value: 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, metric: verify.baseline_records, op: ">=", value: "${params.topics * params.rate}"}
      - {id: in_flight, title: sends were in flight, metric: during.in_flight, op: ">=", value: 1}
      - {id: held, title: replicas that it held, metric: left.replicas, op: ">=", value: "${params.topics * 3 / 4}"}
    criteria:
      - {id: removed, title: brokers removed, metric: left.removed, op: "==", value: 1, detail: "in ${left.took_ms} ms"}
      - {id: ended, title: its process ended by itself, metric: left.exited_alone, op: "==", value: 1}
      - {id: leaders, title: topics with a leader, metric: topics_left.with_leader, op: "==", value: "${params.topics}", timed: true}
      - {id: gap, title: "longest produce gap, ms", metric: during.produce_gap_ms, op: "<", value: "${params.gap_max}"}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", metric: same_before.differing + same.differing, op: "==", value: 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
