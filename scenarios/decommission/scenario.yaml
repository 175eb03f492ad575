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
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: topics, title: Create the topics, topic.create: {name: /default/leave-, count: "${params.topics}"}}
  - {id: load, title: Start the load on all topics, load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * params.rate * 2}"}}
  - {id: same_before, title: Compare the replicas of every partition, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}}
  - {id: spare, title: Have two more brokers join, broker.join: {brokers: 2}}
  # An empty broker would leave at once, and there would be nothing to take back.
  - {id: share, title: Wait until they have their share, brokers.balance: {}, until: {that: cv < 0.25, within: 45s, stable: 3}}

aspects:
  - id: cancel
    title: A decommission is taken back
    steps:
      - {id: begun, title: Begin to decommission a new broker, cluster.decommission: {brokers: ["${spare.names[0]}"], begin: true}}
      - {id: back, title: Take it back, cluster.decommission: {brokers: ["${spare.names[0]}"], cancel: true}, otherwise: "NODE_STATE_CONFLICT: it was empty already and has left"}
      - {id: status_back, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
    criteria:
      - {id: active, title: it is active again, that: back.active == 1}
      - {id: brokers, title: active brokers, that: status_back.active_count == 5, timed: true}

  - id: controller
    title: The controller leaves
    needs: [cancel]
    steps:
      - {id: role, title: Make the first broker the controller, cluster.transfer: {node_id: "${cluster.node_ids[0]}"}}
      - {id: left, title: Decommission it, cluster.decommission: {brokers: ["${cluster.names[0]}"]}, otherwise: "`ister admin cluster decommission ID --dry-run` names what blocks"}
      - {id: status_left, title: Wait for a successor among the voters, cluster.status: {}, until: {that: voter_count == 3, within: 30s}}
      - {id: during_left, title: Look at the load meanwhile, load.during: {step: left, settle: 2s}}
    guards:
      - {id: role, title: it was the controller, that: left.was_controller == true}
      - {id: in_flight, title: sends were in flight, that: during_left.in_flight >= 1}
    criteria:
      - {id: removed, title: brokers removed, that: left.removed == 1, detail: "in ${left.took_ms} ms"}
      - {id: ended, title: its process ended by itself, that: left.exited_alone == 1}
      - {id: voters, title: voters, that: status_left.voter_count == 3}

  - id: dead
    title: A dead broker leaves without being asked anything
    needs: [controller]
    steps:
      - {id: killed, title: Kill the second broker, broker.kill: "${cluster.names[1]}"}
      - {id: gone, title: Decommission it, cluster.decommission: {brokers: ["${cluster.names[1]}"]}}
      - {id: status_gone, title: Wait for full replication, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: topics_gone, title: List the topics, topic.list: {prefix: /default/leave-}}
      - {id: during_gone, title: Look at the load meanwhile, load.during: {step: killed, settle: 2s}}
      - {id: after_gone, title: Let the load go on, load.wait: "${params.topics * 5}"}
      - {id: same, title: Compare the replicas again, replicas.verify: {}, until: {that: unknown == 0, every: 1s, within: 30s}, otherwise: "`ister admin verify` names the offsets that differ"}
      - {id: verify, title: Read everything and judge the history, load.verify: {gaps_from: killed}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, that: verify.baseline_records >= params.topics * params.rate}
    criteria:
      - {id: removed, title: brokers removed, that: gone.removed == 1, detail: "in ${gone.took_ms} ms"}
      - {id: brokers, title: active brokers, that: status_gone.active_count == 3, timed: true}
      - {id: leaders, title: topics with a leader, that: topics_gone.with_leader == params.topics, timed: true}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing == 0, detail: "${verify.acked} acknowledged, ${verify.offsets}"}
      - {id: same, title: "partitions whose replicas differ, before and after", that: same_before.differing + same.differing == 0, detail: "${same.compared} compared"}
      - {id: all, title: violations of any kind, that: verify.violations == 0, detail: "${verify.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", that: verify.produce_gap_ms < params.gap_max}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
