# yaml-language-server: $schema=../schema/scenario.v1.json
# Kills the broker that replicas move to, and then the one that they come from.
apiVersion: scenario/v1
id: move-under-kill
title: Kill the target and the source of moves
description: >-
  Three brokers with reliable topics under steady load, and a spare one. While one broker is drained, the spare one is killed,
  to which its replicas move, and started again; then the drained one is killed for ever. Its decommission still ends.
risk: destructive
setups: [process, container]
deadline: 4m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 12, min: 3, max: 300, doc: "reliable topics under load"}
  rate: {type: int, default: 10, min: 1, max: 1000, doc: "records per second on each topic"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/moving-, count: "${params.topics}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * params.rate * 2}"}}
  - {id: same_before, title: Compare the replicas of every partition, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}}
  - {id: spare, title: Have one more broker join, broker.join: {}}

aspects:
  - id: kill
    title: Moves survive both ends
    steps:
      - {id: begun, title: Begin to decommission the second broker, cluster.decommission: {brokers: ["${cluster.names[1]}"], begin: true}}
      - {id: target, title: Kill the spare one, broker.kill: "${spare.names[0]}"}
      - {id: back, title: Start it again, broker.restart: {broker: "${spare.names[0]}", within: 30s}}
      - {id: source, title: Kill the one that leaves, broker.kill: "${cluster.names[1]}"}
      - {id: left, title: Wait until it is removed, cluster.decommission: {brokers: ["${cluster.names[1]}"]}, otherwise: "`ister admin cluster moves` shows what waits, and for what"}
      - {id: during, title: Look at the load meanwhile, load.during: {step: source, settle: 500ms}}
      - {id: shared, title: Wait until the spare one has its share, admin: cluster members, until: {that: 'all(json.members, .goal == "")', within: 60s}}
      - {id: status, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: after, title: Let the load go on, load.wait: "${params.topics * 5}"}
      - {id: same, title: Compare the replicas again, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, load.verify: {}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify.baseline_records >= params.topics * params.rate}
      - {id: in_flight, title: sends were in flight, that: during.in_flight >= 1}
    criteria:
      - {id: serves, title: the target serves again, that: back.serves == true, detail: "${back.says}"}
      - {id: removed, title: brokers removed, that: left.removed == 1, detail: "in ${left.took_ms} ms"}
      - {id: brokers, title: active brokers, that: status.active_count == 3, timed: true}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", that: same_before.differing + same.differing == 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
