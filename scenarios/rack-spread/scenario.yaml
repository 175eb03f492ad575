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
  - {id: racks, title: "Put the brokers into three racks, two into the first", cluster.racks: {racks: [east, north, west, east, east]}}
  - {id: cluster, title: Start 4 brokers, cluster.start: {}, otherwise: "all must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/rack-, count: "${params.topics}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * params.rate * 2}"}}
  - {id: same_before, title: Compare the replicas of every partition, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}}

aspects:
  - id: broker
    title: A broker leaves, and another comes
    steps:
      - {id: before, title: See where the replicas are, replicas.spread: {topics: "${topics.kafka_names}"}}
      - {id: blocked, title: Ask whether the only broker of a rack may leave, cluster.preflight: {change: decommission, nodes: ["${cluster.node_ids[1]}"]}}
      - {id: begun, title: Begin to decommission one of two, cluster.decommission: {brokers: ["${cluster.names[3]}"], begin: true}}
      - {id: moving, title: Look at the replicas until it has none, replicas.spread: {topics: "${topics.kafka_names}", leaving: "${cluster.names[3]}"}}
      - {id: left, title: Wait until it is removed, cluster.decommission: {brokers: ["${cluster.names[3]}"]}, otherwise: "`ister admin cluster decommission ID --dry-run` names what blocks"}
      - {id: joined, title: Have a new one join in the same rack, broker.join: {}}
      - {id: balance, title: Wait until it has its share, brokers.balance: {}, until: {that: min_leaders >= 1, within: 30s}}
      - {id: moved, title: See where the replicas are, replicas.spread: {topics: "${topics.kafka_names}"}}
    criteria:
      - {id: refused, title: a change that breaks the spread is allowed, that: blocked.ready == false, detail: "${blocked.first}"}
      - {id: removed, title: brokers removed, that: left.removed == 1}
      - {id: spread, title: fewest racks of a partition while one left, that: moving.least == 3, detail: "${moving.where}, in ${moving.looks} looks"}
      - {id: again, title: fewest racks of a partition with the new one, that: moved.least == 3, detail: "${moved.where}"}

  - id: replaced
    title: A rack is away while topics are made, and is replaced
    needs: [broker]
    steps:
      - {id: down, title: Kill the only broker of a rack, broker.kill: "${cluster.names[1]}"}
      - {id: noticed, title: Wait until two racks are left, replicas.spread: {topics: "${topics.kafka_names}"}, until: {that: racks == 2, within: 20s}}
      - {id: late, title: Create topics without that rack, topic.create: {name: /default/late-, count: 2, partitions: 3}}
      - {id: crowded, title: See where their replicas are, replicas.spread: {topics: "${late.kafka_names}"}}
      - {id: successor, title: Replace the broker by a new one in its rack, broker.join: {replaces: "${cluster.names[1]}", share: true}}
      - {id: health, title: Wait until the cluster is healthy, cluster.health: {}, until: {that: status == "healthy", within: 30s}, otherwise: "`ister admin cluster health` names the commands that spread them"}
      - {id: mended, title: See where the replicas of the new topics are, replicas.spread: {topics: "${late.kafka_names}"}}
      - {id: older, title: See where those of the others are, replicas.spread: {topics: "${topics.kafka_names}"}}
    guards:
      - {id: shared, title: racks of the topics that were made meanwhile, that: crowded.least == 2}
    criteria:
      - {id: repaired, title: fewest racks of their partitions after the replacement, that: mended.least == 3, detail: "${mended.where}"}
      - {id: others, title: fewest racks of the other partitions, that: older.least == 3, detail: "${older.where}"}
      - {id: voters, title: racks of the voters, that: mended.voter_racks == 3}
      - {id: three, title: voters, that: health.voters == 3}

  - id: rack
    title: A whole rack fails and returns
    needs: [broker]
    steps:
      - {id: first, title: Kill one broker of the rack, broker.kill: "${cluster.names[0]}"}
      - {id: second, title: Kill the other, broker.kill: "${joined.names[0]}"}
      - {id: without, title: Wait until the cluster knows, replicas.spread: {topics: "${topics.kafka_names}"}, until: {that: racks == 2, within: 20s}}
      - {id: alone, title: Write records without that rack, load.wait: "${params.topics * 5}"}
      - {id: during, title: Look at the load meanwhile, load.during: {step: second, settle: 2s}}
      - {id: back, title: Start the first again, broker.restart: {broker: "${cluster.names[0]}", within: 30s}}
      - {id: back_too, title: Start the second again, broker.restart: {broker: "${joined.names[0]}", within: 30s}}
      - {id: status, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: returned, title: See where the replicas are, replicas.spread: {topics: "${topics.kafka_names}"}}
      - {id: after, title: Let the load go on, load.wait: "${params.topics * 5}"}
      - {id: same, title: Compare the replicas again, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, load.verify: {gaps_from: first}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify.baseline_records >= params.topics * params.rate}
      - {id: served, title: records acknowledged after the rack had failed, that: during.acked_after >= 1}
    criteria:
      - {id: gap, title: "longest produce gap, ms", that: verify.produce_gap_ms < params.gap_max}
      - {id: kept, title: fewest racks of a partition while a rack had failed, that: without.least == 3, detail: "${without.where}"}
      - {id: spread, title: fewest racks of a partition afterwards, that: returned.least == 3, detail: "${returned.where}"}
      - {id: brokers, title: active brokers, that: status.active_count == 4, timed: true}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", that: same_before.differing + same.differing == 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
