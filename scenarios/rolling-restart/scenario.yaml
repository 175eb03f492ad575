# yaml-language-server: $schema=../schema/scenario.v1.json
# Restarts every broker in order, as for a new setting. Clients must hardly notice.
apiVersion: scenario/v1
id: rolling-restart
title: Restart every broker, one after the other
description: >-
  Three brokers with reliable topics under steady load. Each is stopped in order, which hands what it leads to others, and
  started again; the controller comes last.
risk: destructive
setups: [process, container]
deadline: 4m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 12, min: 3, max: 300, doc: "reliable topics under load"}
  rate: {type: int, default: 10, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap, ms"}
  p99_max: {type: float, default: 50, doc: "bound on the 99th percentile of acknowledgement times, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/roll-, count: "${params.topics}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * params.rate * 2}"}}
  - {id: same_before, title: Compare the replicas of every partition, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}}

aspects:
  - id: roll
    title: Every broker gets a new process
    steps:
      - {id: rolled, title: Restart all, cluster.roll: {}, otherwise: "`ister admin cluster health` says what is not in sync"}
      - {id: during, title: Look at the load meanwhile, load.during: {step: rolled, settle: 500ms}}
      - {id: status, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: after, title: Let the load go on, load.wait: "${params.topics * 5}"}
      - {id: same, title: Compare the replicas again, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, load.verify: {gaps_from: rolled}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify.baseline_records >= params.topics * params.rate}
      - {id: in_flight, title: sends were in flight, that: during.in_flight >= 1}
    criteria:
      - {id: restarted, title: brokers restarted, that: rolled.count == 3, detail: "${rolled.names}, in ${rolled.took_ms} ms"}
      - {id: clean, title: brokers that did not end in order, that: rolled.unclean == 0}
      - {id: voters, title: voters, that: status.voter_count == 3}
      - {id: gap, title: "longest produce gap, ms", that: verify.produce_gap_ms < params.gap_max}
      - {id: p99, title: "99th percentile of acknowledgement times, ms", that: during.p99_ms < params.p99_max}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", that: same_before.differing + same.differing == 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
