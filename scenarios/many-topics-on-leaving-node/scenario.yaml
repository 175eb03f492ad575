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
  - {id: cluster, title: Start 4 brokers, cluster.start: {}, otherwise: "all must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/many-, count: "${params.topics}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * params.rate * 2}"}}
  - {id: same_before, title: Compare the replicas of every partition, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}}

aspects:
  - id: leave
    title: It leaves with everything that it holds
    steps:
      - {id: left, title: Decommission the last broker, cluster.decommission: {brokers: ["${cluster.last}"], within: 2m}, timeout: 2m, otherwise: "`ister admin cluster moves` shows what still moves"}
      - {id: status, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: topics_left, title: List the topics, topic.list: {prefix: /default/many-}}
      - {id: during, title: Look at the load meanwhile, load.during: {step: left, settle: 1s}}
      - {id: after, title: Let the load go on, load.wait: "${params.topics}"}
      - {id: same, title: Compare the replicas again, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, load.verify: {gaps_from: left}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify.baseline_records >= params.topics * params.rate}
      - {id: in_flight, title: sends were in flight, that: during.in_flight >= 1}
      - {id: held, title: replicas that it held, that: left.replicas >= params.topics * 3 / 4}
    criteria:
      - {id: removed, title: brokers removed, that: left.removed == 1, detail: "in ${left.took_ms} ms"}
      - {id: ended, title: its process ended by itself, that: left.exited_alone == 1}
      - {id: leaders, title: topics with a leader, that: topics_left.with_leader == params.topics, timed: true}
      - {id: gap, title: "longest produce gap, ms", that: verify.produce_gap_ms < params.gap_max}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", that: same_before.differing + same.differing == 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
