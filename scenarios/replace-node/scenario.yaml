# yaml-language-server: $schema=../schema/scenario.v1.json
# A machine dies with its disk, and comes back empty under its old addresses.
apiVersion: scenario/v1
id: replace-node
title: Replace a dead broker under its own address
description: >-
  Three brokers with reliable topics under steady load. One is killed and its disk is lost. A new one with its name and
  addresses takes its place: it joins, gets the replicas, and the old one is removed, by one flag.
risk: destructive
setups: [process]
deadline: 4m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 12, min: 3, max: 300, doc: "reliable topics under load"}
  rate: {type: int, default: 10, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    with: {name: /default/replace-, count: "${params.topics}", dispatch: reliable}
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
  - id: replace
    title: A new broker takes the place of a dead one
    steps:
      - {id: role, title: Make the second broker the controller, use: cluster.transfer, with: {node_id: "${cluster.node_ids[1]}"}}
      - {id: killed, title: Kill it, use: broker.kill, with: {broker: "${cluster.names[1]}"}}
      - {id: joined, title: Start a new one in its place, use: broker.join, with: {replaces: "${cluster.names[1]}"}, otherwise: "NODE_STATE_CONFLICT: the old one is not fenced yet; the broker asks again"}
      - {id: status, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: after, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.topics * 5}"}}
      - {id: during, title: Look at the load after the kill, use: load.during, with: {load: "${load.id}", step: killed, settle: 2s}}
      - {id: during_join, title: Look at the load during the replacement, use: load.during, with: {load: "${load.id}", step: joined}}
      - {id: same, title: Compare the replicas again, use: replicas.verify, until: {path: unknown, op: "==", value: 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, metric: verify.baseline_records, op: ">=", value: "${params.topics * params.rate}"}
      - {id: in_flight, title: sends were in flight, metric: during_join.in_flight, op: ">=", value: 1}
    criteria:
      - {id: brokers, title: active brokers, metric: status.active_count, op: "==", value: 3, timed: true, detail: "the old one was removed after ${joined.replaced_ms} ms"}
      - {id: voters, title: voters, metric: status.voter_count, op: "==", value: 3}
      - {id: gap, title: "produce gap after the kill, ms", metric: during.produce_gap_ms, op: "<", value: "${params.gap_max}"}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", metric: same_before.differing + same.differing, op: "==", value: 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
