# yaml-language-server: $schema=../schema/scenario.v1.json
# Brokers in three racks. One leaves and another comes, a rack is lost and replaced, and a whole rack
# fails and returns: replicas and voters end up on three racks. What would change that is refused.
apiVersion: scenario/v1
id: rack-spread
title: Keep the replicas of each partition on different racks
description: >-
  Four brokers in three racks, with reliable topics under steady load. The second broker of a rack leaves, and a new one comes.
  Another rack is lost, topics are made without it, and it is replaced. Then all of the first rack fails at once, and returns.
  Replicas and voters are spread over the racks that there are, and a change that would end that is refused by name.
risk: destructive
setups: [process]
deadline: 4m
cluster: {brokers: 4}

params:
  topics: {type: int, default: 12, min: 3, max: 300, doc: "reliable topics under load"}
  rate: {type: int, default: 10, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap when a rack fails, ms"}

setup:
  - {id: racks, title: "Put the brokers into three racks, two into the first", use: cluster.racks, with: {racks: [east, north, west, east, east]}}
  - {id: cluster, title: Start 4 brokers, use: cluster.start, otherwise: "all must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    with: {name: /default/rack-, count: "${params.topics}", dispatch: reliable}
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
  - id: broker
    title: A broker leaves, and another comes
    steps:
      - {id: before, title: See where the replicas are, use: replicas.spread, with: {topics: "${topics.kafka_names}"}}
      - {id: blocked, title: Ask whether the only broker of a rack may leave, use: cluster.preflight, with: {change: decommission, nodes: ["${cluster.node_ids[1]}"]}}
      - {id: begun, title: Begin to decommission one of two, use: cluster.decommission, with: {brokers: ["${cluster.names[3]}"], begin: true}}
      - {id: moving, title: Look at the replicas until it has none, use: replicas.spread, with: {topics: "${topics.kafka_names}", leaving: "${cluster.names[3]}"}}
      - {id: left, title: Wait until it is removed, use: cluster.decommission, with: {brokers: ["${cluster.names[3]}"]}, otherwise: "`ister admin cluster decommission ID --dry-run` names what blocks"}
      - {id: joined, title: Have a new one join in the same rack, use: broker.join}
      - {id: balance, title: Wait until it has its share, use: brokers.balance, until: {path: min_leaders, op: ">=", value: 1, within: 30s}}
      - {id: moved, title: See where the replicas are, use: replicas.spread, with: {topics: "${topics.kafka_names}"}}
    criteria:
      - {id: refused, title: a change that breaks the spread is allowed, metric: blocked.ready, op: "==", value: false, detail: "${blocked.first}"}
      - {id: removed, title: brokers removed, metric: left.removed, op: "==", value: 1}
      - {id: spread, title: fewest racks of a partition while one left, metric: moving.least, op: "==", value: 3, detail: "${moving.where}, in ${moving.looks} looks"}
      - {id: again, title: fewest racks of a partition with the new one, metric: moved.least, op: "==", value: 3, detail: "${moved.where}"}

  - id: replaced
    title: A rack is away while topics are made, and is replaced
    needs: [broker]
    steps:
      - {id: down, title: Kill the only broker of a rack, use: broker.kill, with: {broker: "${cluster.names[1]}"}}
      - {id: noticed, title: Wait until two racks are left, use: replicas.spread, with: {topics: "${topics.kafka_names}"}, until: {path: racks, op: "==", value: 2, within: 20s}}
      - {id: late, title: Create topics without that rack, use: topic.create, with: {name: /default/late-, count: 2, partitions: 3}}
      - {id: crowded, title: See where their replicas are, use: replicas.spread, with: {topics: "${late.kafka_names}"}}
      - {id: successor, title: Replace the broker by a new one in its rack, use: broker.join, with: {replaces: "${cluster.names[1]}", share: true}}
      - {id: health, title: Wait until the cluster is healthy, use: cluster.health, until: {path: status, op: "==", value: healthy, within: 30s}, otherwise: "`ister admin cluster health` names the commands that spread them"}
      - {id: mended, title: See where the replicas of the new topics are, use: replicas.spread, with: {topics: "${late.kafka_names}"}}
      - {id: older, title: See where those of the others are, use: replicas.spread, with: {topics: "${topics.kafka_names}"}}
    guards:
      - {id: shared, title: racks of the topics that were made meanwhile, metric: crowded.least, op: "==", value: 2}
    criteria:
      - {id: repaired, title: fewest racks of their partitions after the replacement, metric: mended.least, op: "==", value: 3, detail: "${mended.where}"}
      - {id: others, title: fewest racks of the other partitions, metric: older.least, op: "==", value: 3, detail: "${older.where}"}
      - {id: voters, title: racks of the voters, metric: mended.voter_racks, op: "==", value: 3}
      - {id: three, title: voters, metric: health.voters, op: "==", value: 3}

  - id: rack
    title: A whole rack fails and returns
    needs: [broker]
    steps:
      - {id: first, title: Kill one broker of the rack, use: broker.kill, with: {broker: "${cluster.names[0]}"}}
      - {id: second, title: Kill the other, use: broker.kill, with: {broker: "${joined.names[0]}"}}
      - {id: without, title: Wait until the cluster knows, use: replicas.spread, with: {topics: "${topics.kafka_names}"}, until: {path: racks, op: "==", value: 2, within: 20s}}
      - {id: alone, title: Write records without that rack, use: load.wait, with: {load: "${load.id}", more: "${params.topics * 5}"}}
      - {id: during, title: Look at the load meanwhile, use: load.during, with: {load: "${load.id}", step: second, settle: 2s}}
      - {id: back, title: Start the first again, use: broker.restart, with: {broker: "${cluster.names[0]}", within: 30s}}
      - {id: back_too, title: Start the second again, use: broker.restart, with: {broker: "${joined.names[0]}", within: 30s}}
      - {id: status, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: returned, title: See where the replicas are, use: replicas.spread, with: {topics: "${topics.kafka_names}"}}
      - {id: after, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.topics * 5}"}}
      - {id: same, title: Compare the replicas again, use: replicas.verify, until: {path: unknown, op: "==", value: 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, metric: verify.baseline_records, op: ">=", value: "${params.topics * params.rate}"}
      - {id: served, title: records acknowledged after the rack had failed, metric: during.acked_after, op: ">=", value: 1}
    criteria:
      - {id: gap, title: "longest produce gap, ms", metric: during.produce_gap_ms, op: "<", value: "${params.gap_max}"}
      - {id: kept, title: fewest racks of a partition while a rack had failed, metric: without.least, op: "==", value: 3, detail: "${without.where}"}
      - {id: spread, title: fewest racks of a partition afterwards, metric: returned.least, op: "==", value: 3, detail: "${returned.where}"}
      - {id: brokers, title: active brokers, metric: status.active_count, op: "==", value: 4, timed: true}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", metric: same_before.differing + same.differing, op: "==", value: 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
