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
  - {id: cluster, title: Start 4 brokers, cluster.start: {}, otherwise: "all four must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/stage-, count: "${params.topics}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * params.rate * 2}"}}
  - {id: same_before, title: Compare the replicas of every partition, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}}

aspects:
  - id: frozen
    title: What is not known blocks, and a broker can be taken back
    steps:
      - {id: checked, title: Ask what stands in the way, cluster.preflight: {change: decommission, nodes: ["${cluster.node_ids[3]}"]}, otherwise: "each finding has its next action"}
      - {id: begun, title: Keep new replicas off the fourth broker, cluster.scale_in: {node_id: "${cluster.node_ids[3]}", step: start}}
      - {id: quiet, title: Have it give its leaders away, cluster.scale_in: {node_id: "${cluster.node_ids[3]}", step: drain}}
      - {id: frozen, title: Freeze its process, broker.pause: "${cluster.names[3]}"}
      - {id: unknown, title: Ask whether it is safe to remove, cluster.scale_in: {node_id: "${cluster.node_ids[3]}", step: status}}
      - {id: thawed, title: Thaw it, broker.unpause: {}}
      - {id: back, title: Take it back, cluster.scale_in: {node_id: "${cluster.node_ids[3]}", step: cancel}}
      - {id: status_back, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: freeze, title: Look at the load while it was frozen, load.during: {step: unknown, settle: 1s}}
    criteria:
      - {id: ready, title: nothing stands in the way, that: checked.ready == true, detail: "${checked.first}"}
      - {id: led, title: partitions that it leads after the drain, that: quiet.leaders == 0}
      - {id: unsafe, title: a frozen broker is called safe to remove, that: unknown.safe == false}
      - {id: named, title: blockers while it is frozen, that: unknown.blockers >= 2, detail: "${unknown.codes}"}
      - {id: in_time, title: "time of that answer, ms", that: unknown.took_ms < 3000}
      - {id: freeze_gap, title: "produce gap while it was frozen, ms", that: freeze.produce_gap_ms < 10000}
      - {id: active, title: its state after it was taken back, that: back.state == "active"}

  - id: leave
    title: It leaves by stages, and is removed when that is safe
    needs: [frozen]
    steps:
      - {id: started, title: Keep new replicas off it, cluster.scale_in: {node_id: "${cluster.node_ids[3]}", step: start}}
      - {id: drained, title: Have it give its leaders away, cluster.scale_in: {node_id: "${cluster.node_ids[3]}", step: drain}}
      - {id: emptied, title: "Move its replicas away, five at a time", cluster.scale_in: {node_id: "${cluster.node_ids[3]}", step: advance, max_moves: 5}, otherwise: "`ister admin cluster scale-in status` names what blocks"}
      - {id: removed, title: "Remove it, with the revision of the status that was seen", cluster.scale_in: {node_id: "${cluster.node_ids[3]}", step: remove}, otherwise: "STALE_REVISION: look at the status again"}
      - {id: status, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: during, title: Look at the load meanwhile, load.during: {step: emptied, settle: 2s}}
      - {id: after, title: Let the load go on, load.wait: "${params.topics * 5}"}
      - {id: same, title: Compare the replicas again, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, load.verify: {gaps_from: started}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify.baseline_records >= params.topics * params.rate}
      - {id: in_flight, title: sends were in flight, that: during.in_flight >= 1}
      - {id: held, title: it held replicas, that: started.replicas >= 1}
    criteria:
      - {id: batches, title: batches that it took, that: emptied.batches >= 2}
      - {id: gone, title: it is removed, that: removed.removed == true}
      - {id: brokers, title: active brokers, that: status.active_count == 3, timed: true}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", that: same_before.differing + same.differing == 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", that: verify.produce_gap_ms < params.gap_max}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
