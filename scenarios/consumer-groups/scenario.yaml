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
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}
  - id: topic
    title: Create the topic
    use: topic.create
    with: {name: /default/shared, partitions: "${params.partitions}", dispatch: reliable}
  - id: load
    title: Start the load
    use: load.start
    with: {id: shared, topics: "${topic.kafka_names}", rate: "${params.rate}", keys: "${params.partitions * 10}"}
  - id: groups
    title: "Have groups of all kinds read it, until every member reads its share"
    use: groups.start
    with: {load: "${load.id}", kinds: [eager, cooperative, consumer, share], members: "${params.members}", partitions: "${params.partitions}"}
    timeout: 60s
    otherwise: "`ister admin groups describe ID` shows the members"
  - {id: warm, title: See a baseline, use: load.wait, with: {load: "${load.id}", more: "${params.rate}"}}

aspects:
  - id: planned
    title: A broker joins, and a coordinator is drained and removed
    steps:
      - {id: fourth, title: Start a fourth broker, use: broker.start}
      - {id: added, title: Admit it, use: cluster.add_node, with: {address: "${fourth.admin}"}}
      - {id: promoted, title: Promote it, use: cluster.promote, with: {node_id: "${added.node_id}"}}
      - {id: activated, title: Activate it, use: broker.activate, with: {node_id: "${added.node_id}", reason: more readers}}
      - {id: rebalanced, title: "Have it take its share, of groups too", use: brokers.rebalance, timeout: 90s}
      - {id: during_join, title: Look at the groups meanwhile, use: groups.during, with: {load: "${load.id}", step: rebalanced, settle: 2s}}
      - {id: coordinator, title: Find the coordinator of a group, use: groups.coordinator, with: {group: "${groups.ids[0]}"}}
      - {id: drained, title: Drain it, use: broker.unload, with: {node_id: "${coordinator.node_id}"}, until: {path: empty, op: "==", value: true, within: 60s}, timeout: 90s}
      - {id: successor, title: See who coordinates now, use: groups.coordinator, with: {group: "${groups.ids[0]}"}}
      - {id: removed, title: Remove the drained broker, use: cluster.remove, with: {node_id: "${coordinator.node_id}"}}
      - {id: stopped, title: Stop its process, use: broker.stop, with: {broker: "${coordinator.broker}"}}
      - {id: after, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.rate * 2}"}}
      - {id: during_drain, title: Look at the groups during the drain, use: groups.during, with: {load: "${load.id}", step: drained, settle: 2s}}
    guards:
      - {id: moved, title: the rebalance moved replicas, metric: rebalanced.replica_moves, op: ">=", value: 1}
      - {id: went, title: "the coordinator changed: the old one", metric: coordinator.node_id, op: "!=", value: "${successor.node_id}"}
    criteria:
      - {id: still_join, title: times that a member was given partitions while a broker joined, metric: during_join.rebalances, op: "==", value: 0, detail: "${during_join.pauses}"}
      - {id: still_drain, title: and while a coordinator was drained, metric: during_drain.rebalances, op: "==", value: 0, detail: "${during_drain.pauses}"}
      - {id: pause_join, title: "longest pause while a broker joined, ms", metric: during_join.pause_ms, op: "<", value: "${params.pause_max}"}
      - {id: pause_drain, title: "and while a coordinator was drained, ms", metric: during_drain.pause_ms, op: "<", value: "${params.pause_max}"}

  - id: killed
    title: A coordinator is killed
    needs: [planned]
    steps:
      - {id: victim, title: Find the coordinator of a group, use: groups.coordinator, with: {group: "${groups.ids[1]}"}}
      - {id: kill, title: Kill it, use: broker.kill, with: {broker: "${victim.broker}"}}
      - {id: on, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.rate * 5}"}}
      - {id: during_kill, title: Look at the groups meanwhile, use: groups.during, with: {load: "${load.id}", step: kill, settle: 10s}}
      - {id: back, title: Start it again, use: broker.restart, with: {broker: "${victim.broker}"}}
      - {id: synced, title: Wait until everything is in sync, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: stop, title: Stop the load, use: load.stop, with: {load: "${load.id}"}}
      - {id: read, title: "Wait until the groups have read, and committed, everything", use: groups.wait, with: {load: "${load.id}"}, timeout: 60s, otherwise: "`ister admin groups lag` shows who is behind"}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}}
    guards:
      - {id: baseline, title: a baseline was seen before the first change, metric: verify.baseline_records, op: ">=", value: "${params.rate}"}
    criteria:
      - {id: pause, title: "longest pause of a group after the kill, ms", metric: during_kill.pause_ms, op: "<", value: "${params.pause_max}", detail: "${during_kill.pauses}"}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: readers, title: "records that a group never got, or got again after their commit", metric: verify.delivery_errors, op: "==", value: 0, detail: "${verify.received} deliveries"}
      - {id: back, title: commits that went back, metric: read.commits_back, op: "==", value: 0, detail: "${read.first_back}"}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
