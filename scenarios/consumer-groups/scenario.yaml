# yaml-language-server: $schema=../schema/scenario.v1.json
# Consumer groups read a topic while a broker joins, the coordinator of a group is
# drained and removed, and another coordinator is killed.
apiVersion: scenario/v1
id: consumer-groups
title: Read in consumer groups while brokers join, leave and die
description: >-
  Groups of four members read 24 partitions: one that gives up everything at a rebalance, one that gives up only what moves, one
  whose coordinator gives out the partitions, and one whose members share records. Planned changes rebalance none of them, also
  not when their coordinator leaves; a kill pauses them for a moment. Nothing is lost, and nothing is read again once its commit
  was acknowledged.
risk: destructive
setups: [process, container, netns, kubernetes]
deadline: 6m
cluster: {brokers: 3}

params:
  partitions: {type: int, default: 24, min: 4, max: 200, doc: "partitions that each group shares"}
  members: {type: int, default: 4, min: 1, max: 50, doc: "members of each group"}
  rate: {type: int, default: 240, min: 10, max: 10000, doc: "records per second"}
  pause_max: {type: float, default: 3000, doc: "bound on the longest pause of a group, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: topic, title: Create the topic, topic.create: {name: /default/shared, partitions: "${params.partitions}"}}
  - {id: load, title: Start the load, load.start: {id: shared, topics: "${topic.kafka_names}", rate: "${params.rate}", keys: "${params.partitions * 10}"}}
  - id: groups
    title: "Have groups of all kinds read it, until every member reads its share"
    groups.start: {kinds: [eager, cooperative, consumer, share], members: "${params.members}", partitions: "${params.partitions}"}
    timeout: 60s
    otherwise: "`ister admin groups describe ID` shows the members"
  - {id: warm, title: See a baseline, load.wait: "${params.rate}"}

aspects:
  - id: planned
    title: A broker joins, and a coordinator is drained and removed
    steps:
      - {id: fourth, title: Start a fourth broker, broker.start: {}}
      - {id: added, title: Admit it, cluster.add_node: {address: "${fourth.admin}"}}
      - {id: promoted, title: Promote it, cluster.promote: {node_id: "${added.node_id}"}}
      - {id: activated, title: Activate it, broker.activate: {node_id: "${added.node_id}", reason: more readers}}
      - {id: rebalanced, title: "Have it take its share, of groups too", brokers.rebalance: {}, timeout: 90s}
      - {id: during_join, title: Look at the groups meanwhile, groups.during: {gaps_from: fourth, step: rebalanced, settle: 2s}}
      - {id: coordinator, title: Find the coordinator of a group, groups.coordinator: {group: "${groups.ids[0]}"}}
      - {id: drained, title: Drain it, broker.unload: {node_id: "${coordinator.node_id}"}, until: {that: empty == true, within: 60s}, timeout: 90s}
      - {id: successor, title: See who coordinates now, groups.coordinator: {group: "${groups.ids[0]}"}}
      - {id: removed, title: Remove the drained broker, cluster.remove: {node_id: "${coordinator.node_id}"}}
      - {id: stopped, title: Stop its process, broker.stop: "${coordinator.broker}"}
      - {id: after, title: Let the load go on, load.wait: "${params.rate * 2}"}
      - {id: during_drain, title: Look at the groups during the drain, groups.during: {step: drained, settle: 2s}}
    guards:
      - {id: moved, title: the rebalance moved replicas, that: rebalanced.replica_moves >= 1}
      - {id: went, title: "the coordinator changed: the old one", that: coordinator.node_id != successor.node_id}
    criteria:
      - {id: still_join, title: times that a member was given partitions while a broker joined, that: during_join.rebalances == 0, detail: "${during_join.pauses}"}
      - {id: still_drain, title: and while a coordinator was drained, that: during_drain.rebalances == 0, detail: "${during_drain.pauses}"}
      - {id: pause_join, title: "longest pause while a broker joined, ms", that: during_join.pause_ms < params.pause_max}
      - {id: pause_drain, title: "and while a coordinator was drained, ms", that: during_drain.pause_ms < params.pause_max}

  - id: killed
    title: A coordinator is killed
    needs: [planned]
    steps:
      - {id: victim, title: Find the coordinator of a group, groups.coordinator: {group: "${groups.ids[1]}"}}
      - {id: kill, title: Kill it, broker.kill: "${victim.broker}"}
      - {id: on, title: Let the load go on, load.wait: "${params.rate * 5}"}
      - {id: during_kill, title: Look at the groups meanwhile, groups.during: {step: kill, settle: 10s}}
      - {id: back, title: Start it again, broker.restart: "${victim.broker}"}
      - {id: synced, title: Wait until everything is in sync, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: stop, title: Stop the load, load.stop: {}}
      - {id: read, title: "Wait until the groups have read, and committed, everything", groups.wait: {}, timeout: 60s, otherwise: "`ister admin groups lag` shows who is behind"}
      - {id: verify, title: Read everything and judge the history, load.verify: {}}
    guards:
      - {id: baseline, title: a baseline was seen before the first change, that: verify.baseline_records >= params.rate}
    criteria:
      - {id: pause, title: "longest pause of a group after the kill, ms", that: during_kill.pause_ms < params.pause_max, detail: "${during_kill.pauses}"}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: readers, title: "records that a group never got, or got again after their commit", that: verify.delivery_errors == 0, detail: "${verify.received} deliveries"}
      - {id: back, title: commits that went back, that: read.commits_back == 0, detail: "${read.first_back}"}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
