# yaml-language-server: $schema=../schema/scenario.v1.json
# Takes a broker out by stages, each begun by hand, under load: cordoned, drained, emptied in
# batches, removed. On the way it is frozen, which is named in time, and taken back once.
apiVersion: scenario/v1
id: scale-in-staged
title: Take a broker out by stages, and remove it only when all evidence agrees
description: >-
  Four brokers with reliable topics under steady load. One is cordoned and gives its leaders away. While its process is
  frozen, the status names what is not known. It is taken back, and goes out again: its replicas leave in batches, and it is
  removed with the revision of a status that called it safe. Every acknowledged record is read back.
risk: destructive
setups: [process]
deadline: 4m
cluster: {brokers: 4}

params:
  topics: {type: int, default: 12, min: 4, max: 300, doc: "reliable topics under load"}
  rate: {type: int, default: 20, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap, ms"}

setup:
  - {id: cluster, title: Start 4 brokers, use: cluster.start, otherwise: "all four must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    with: {name: /default/stage-, count: "${params.topics}", dispatch: reliable}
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
  - id: frozen
    title: What is not known blocks, and a broker can be taken back
    steps:
      - {id: checked, title: Ask what stands in the way, use: cluster.preflight, with: {change: decommission, nodes: ["${cluster.node_ids[3]}"]}, otherwise: "each finding has its next action"}
      - {id: begun, title: Keep new replicas off the fourth broker, use: cluster.scale_in, with: {node_id: "${cluster.node_ids[3]}", step: start}}
      - {id: quiet, title: Have it give its leaders away, use: cluster.scale_in, with: {node_id: "${cluster.node_ids[3]}", step: drain}}
      - {id: frozen, title: Freeze its process, use: broker.pause, with: {broker: "${cluster.names[3]}"}}
      - {id: unknown, title: Ask whether it is safe to remove, use: cluster.scale_in, with: {node_id: "${cluster.node_ids[3]}", step: status}}
      - {id: thawed, title: Thaw it, use: broker.unpause}
      - {id: back, title: Take it back, use: cluster.scale_in, with: {node_id: "${cluster.node_ids[3]}", step: cancel}}
      - {id: status_back, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
    criteria:
      - {id: ready, title: nothing stands in the way, metric: checked.ready, op: "==", value: true, detail: "${checked.first}"}
      - {id: led, title: partitions that it leads after the drain, metric: quiet.leaders, op: "==", value: 0}
      - {id: unsafe, title: a frozen broker is called safe to remove, metric: unknown.safe, op: "==", value: false}
      - {id: named, title: blockers while it is frozen, metric: unknown.blockers, op: ">=", value: 2, detail: "${unknown.codes}"}
      - {id: in_time, title: "time of that answer, ms", metric: unknown.took_ms, op: "<", value: 3000}
      - {id: active, title: its state after it was taken back, metric: back.state, op: "==", value: active}

  - id: leave
    title: It leaves by stages, and is removed when that is safe
    needs: [frozen]
    steps:
      - {id: started, title: Keep new replicas off it, use: cluster.scale_in, with: {node_id: "${cluster.node_ids[3]}", step: start}}
      - {id: drained, title: Have it give its leaders away, use: cluster.scale_in, with: {node_id: "${cluster.node_ids[3]}", step: drain}}
      - {id: emptied, title: "Move its replicas away, five at a time", use: cluster.scale_in, with: {node_id: "${cluster.node_ids[3]}", step: advance, max_moves: 5}, otherwise: "`ister admin cluster scale-in status` names what blocks"}
      - {id: removed, title: "Remove it, with the revision of the status that was seen", use: cluster.scale_in, with: {node_id: "${cluster.node_ids[3]}", step: remove}, otherwise: "STALE_REVISION: look at the status again"}
      - {id: status, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: during, title: Look at the load meanwhile, use: load.during, with: {load: "${load.id}", step: emptied, settle: 2s}}
      - {id: after, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.topics * 5}"}}
      - {id: same, title: Compare the replicas again, use: replicas.verify, until: {path: unknown, op: "==", value: 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, metric: verify.baseline_records, op: ">=", value: "${params.topics * params.rate}"}
      - {id: in_flight, title: sends were in flight, metric: during.in_flight, op: ">=", value: 1}
      - {id: held, title: it held replicas, metric: started.replicas, op: ">=", value: 1}
    criteria:
      - {id: batches, title: batches that it took, metric: emptied.batches, op: ">=", value: 2}
      - {id: gone, title: it is removed, metric: removed.removed, op: "==", value: true}
      - {id: brokers, title: active brokers, metric: status.active_count, op: "==", value: 3, timed: true}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", metric: same_before.differing + same.differing, op: "==", value: 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", metric: during.produce_gap_ms, op: "<", value: "${params.gap_max}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
