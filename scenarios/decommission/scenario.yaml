# yaml-language-server: $schema=../schema/scenario.v1.json
# Decommissions brokers in every condition: one that changes its mind, the controller with
# a voter, and a dead one.
apiVersion: scenario/v1
id: decommission
title: Decommission brokers, also the controller and a dead one
description: >-
  Three brokers with reliable topics under steady load, and spare ones that join by themselves. A decommission is taken
  back half-way. Then the controller leaves. Then a broker is killed, and leaves without being asked anything.
risk: destructive
setups: [process]
deadline: 5m
cluster: {brokers: 3}

params:
  topics: {type: int, default: 20, min: 10, max: 300, doc: "reliable topics under load"}
  rate: {type: int, default: 10, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 10000, doc: "bound on the longest produce gap while a killed broker is decommissioned, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, use: cluster.start, otherwise: "all three must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    with: {name: /default/leave-, count: "${params.topics}", dispatch: reliable}
  - id: load
    title: Start the load on all topics
    use: load.start
    with: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}
  - id: warm
    title: Write records, and see a baseline
    use: load.wait
    with: {load: "${load.id}", acked: "${params.topics * params.rate * 2}"}
  - {id: same_before, title: Compare the replicas of every partition, use: replicas.verify, until: {path: unknown, op: "==", value: 0, every: 1s, within: 30s}}
  - {id: spare, title: Have two more brokers join, use: broker.join, with: {brokers: 2}}
  # An empty broker would leave at once, and there would be nothing to take back.
  - {id: share, title: Wait until they have their share, use: brokers.balance, until: {path: cv, op: "<", value: 0.25, within: 45s, stable: 3}}

aspects:
  - id: cancel
    title: A decommission is taken back
    steps:
      - {id: begun, title: Begin to decommission a new broker, use: cluster.decommission, with: {brokers: ["${spare.names[0]}"], begin: true}}
      - {id: back, title: Take it back, use: cluster.decommission, with: {brokers: ["${spare.names[0]}"], cancel: true}, otherwise: "NODE_STATE_CONFLICT: it was empty already and has left"}
      - {id: status_back, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
    criteria:
      - {id: active, title: it is active again, metric: back.active, op: "==", value: 1}
      - {id: brokers, title: active brokers, metric: status_back.active_count, op: "==", value: 5, timed: true}

  - id: controller
    title: The controller leaves
    needs: [cancel]
    steps:
      - {id: role, title: Make the first broker the controller, use: cluster.transfer, with: {node_id: "${cluster.node_ids[0]}"}}
      - {id: left, title: Decommission it, use: cluster.decommission, with: {brokers: ["${cluster.names[0]}"]}, otherwise: "`ister admin cluster decommission ID --dry-run` names what blocks"}
      - {id: status_left, title: Wait for a successor among the voters, use: cluster.status, until: {path: voter_count, op: "==", value: 3, within: 30s}}
      - {id: during_left, title: Look at the load meanwhile, use: load.during, with: {load: "${load.id}", step: left, settle: 2s}}
    guards:
      - {id: role, title: it was the controller, metric: left.was_controller, op: "==", value: true}
      - {id: in_flight, title: sends were in flight, metric: during_left.in_flight, op: ">=", value: 1}
    criteria:
      - {id: removed, title: brokers removed, metric: left.removed, op: "==", value: 1, detail: "in ${left.took_ms} ms"}
      - {id: ended, title: its process ended by itself, metric: left.exited_alone, op: "==", value: 1}
      - {id: voters, title: voters, metric: status_left.voter_count, op: "==", value: 3}

  - id: dead
    title: A dead broker leaves without being asked anything
    needs: [controller]
    steps:
      - {id: killed, title: Kill the second broker, use: broker.kill, with: {broker: "${cluster.names[1]}"}}
      - {id: gone, title: Decommission it, use: cluster.decommission, with: {brokers: ["${cluster.names[1]}"]}}
      - {id: status_gone, title: Wait for full replication, use: cluster.status, until: {path: under_replicated, op: "==", value: 0, within: 30s}}
      - {id: topics_gone, title: List the topics, use: topic.list, with: {prefix: /default/leave-}}
      - {id: during_gone, title: Look at the load meanwhile, use: load.during, with: {load: "${load.id}", step: killed, settle: 2s}}
      - {id: after_gone, title: Let the load go on, use: load.wait, with: {load: "${load.id}", more: "${params.topics * 5}"}}
      - {id: same, title: Compare the replicas again, use: replicas.verify, until: {path: unknown, op: "==", value: 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, metric: verify.baseline_records, op: ">=", value: "${params.topics * params.rate}"}
    criteria:
      - {id: removed, title: brokers removed, metric: gone.removed, op: "==", value: 1, detail: "in ${gone.took_ms} ms"}
      - {id: brokers, title: active brokers, metric: status_gone.active_count, op: "==", value: 3, timed: true}
      - {id: leaders, title: topics with a leader, metric: topics_gone.with_leader, op: "==", value: "${params.topics}", timed: true}
      - {id: lost, title: acknowledged records lost, metric: verify.acked_missing, op: "==", value: 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", metric: same_before.differing + same.differing, op: "==", value: 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, metric: verify.violations, op: "==", value: 0, detail: "${verify.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", metric: during_gone.produce_gap_ms, op: "<", value: "${params.gap_max}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
