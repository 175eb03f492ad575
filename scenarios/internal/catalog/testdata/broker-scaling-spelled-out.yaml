# broker-scaling as it was released before steps had a short spelling: `use` and `with` for each step, and `metric`,
# `op` and `value` for each condition. spelling_test.go checks that it means the same as the shipped file.
apiVersion: scenario/v1
id: broker-scaling
title: Scale a live cluster up and down, and move a reliable topic, under load
description: >-
  Three brokers with 12 reliable topics under steady load. A fourth broker joins and takes its share; it is drained and
  removed again, once as an ordinary broker and once while it is the controller; then a topic changes its owner, and its
  data, while it is written and read, and keeps its 200 records at contiguous offsets.
risk: destructive
setups: [process, container, compose, netns, kubernetes, attach, kafka]
deadline: 6m
cluster: {brokers: 3}

params:
  add: {type: int, default: 1, min: 1, max: 6, doc: "brokers that join in scale-up, and leave in scale-down; each broker needs a topic to lead"}
  topics: {type: int, default: 12, min: 4, max: 200, doc: "reliable topics under load; 4 brokers share a multiple of 4 evenly"}
  rate: {type: int, default: 20, min: 1, max: 1000, doc: "records per second on each topic"}
  messages: {type: int, default: 200, min: 40, max: 100000, doc: "records of the topic that is moved"}
  move_rate: {type: int, default: 100, min: 5, max: 1000, doc: "records per second on that topic"}
  client: {type: string, default: go, enum: [go, python, java, rust], doc: "language of that topic's producer and consumer; also --client"}
  cv_max: {type: float, default: 0.25, doc: "bound on the coefficient of variation of leaders per broker"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, use: cluster.start, timeout: 3m, otherwise: "all three must be up: see their logs"}
  - id: topics
    title: Create the topics
    use: topic.create
    otherwise: "INVALID_REPLICATION_FACTOR: a broker is missing"
    with: {name: /default/scale-test-, count: "${params.topics}", dispatch: reliable}
  - id: load
    title: Start the load on all topics
    use: load.start
    with: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}
  - id: group
    title: Have a consumer group read them too
    use: groups.start
    with: {load: "${load.id}", kinds: [cooperative], members: 3, partitions: "${params.topics}"}
    timeout: 60s
  - id: warm
    title: Write records, and see a baseline
    use: load.wait
    with: {load: "${load.id}", acked: "${params.topics * params.rate}"}

aspects:
  - id: scale-up
    title: A fourth broker joins and takes its share
    steps:
      - {id: fourth, title: Start a fourth broker that waits to be added, use: broker.start, timeout: 2m}
      - {id: added, title: Admit it as a learner, feature: admission, use: cluster.add_node, with: {address: "${fourth.admin}"}, otherwise: "the broker must run with --join and an empty data directory"}
      - {id: promoted, title: Promote it to voter when its gates allow, feature: voters, use: cluster.promote, with: {node_id: "${added.node_id}"}, otherwise: "NODE_NOT_CAUGHT_UP: wait a second, repeat"}
      - {id: activated, title: Activate it, use: broker.activate, with: {node_id: "${added.node_id}", reason: scale-up}}
      - repeat: ${params.add - 1}
        id: further
        title: Add further brokers in the same way
        when: params.add > 1
        steps:
          - {id: extra, title: Start a further broker, broker.start: {}, timeout: 2m}
          - {id: extra_added, title: Admit it, cluster.add_node: {address: "${extra.admin}"}, feature: admission}
          - {id: extra_promoted, title: Promote it, cluster.promote: {node_id: "${extra_added.node_id}"}, feature: voters}
          - {id: extra_active, title: Activate it, broker.activate: {node_id: "${extra_added.node_id}", reason: scale-up}}
      - {id: planned, title: Plan the rebalance, use: brokers.plan}
      - {id: rebalanced, title: Rebalance, use: brokers.rebalance, otherwise: "`ister admin cluster operations show ID` names what blocks"}
      - id: balance_up
        title: Read the balance
        use: brokers.balance
        otherwise: "not finished: `ister admin cluster moves`"
        until: {path: cv, op: "<", value: "${params.cv_max + (params.add > 1 ? 0.5 * (3 + params.add) / params.topics : 0.0)}", within: 20s, stable: 3}
      - id: status_up
        title: Wait for full replication
        use: cluster.status
        otherwise: "wait: replicas are catching up"
        until: {path: under_replicated, op: "==", value: 0, within: 20s}
      - {id: topics_up, title: List the topics, use: topic.list, with: {prefix: /default/scale-test-}}
      - {id: during_up, title: Look at the load during the rebalance, use: load.during, with: {load: "${load.id}", step: rebalanced, settle: 0s}}
      - {id: after_up, title: See every partition take further records, use: load.wait, with: {load: "${load.id}", per_partition: 5}}
      - {id: traffic_up, title: Count who acknowledges the next records, use: load.traffic, with: {records: "${params.topics * 5}", node_ids: ["${added.node_id}"]}}
      - {id: verify_up, title: Read everything and judge the history, use: load.verify, with: {gaps_from: fourth, load: "${load.id}"}, otherwise: "keep the data directories: a loss is a fault of the broker"}
    guards:
      - {id: baseline, title: a baseline was seen before the change, metric: verify_up.baseline_records, op: ">=", value: "${params.topics * params.rate}"}
      - {id: in_flight, title: sends were in flight during the rebalance, metric: during_up.in_flight, op: ">=", value: 1}
      - {id: moved, title: the rebalance moved replicas, metric: rebalanced.replica_moves, op: ">=", value: 1}
    criteria:
      - {id: voters, title: voters, feature: voters, metric: status_up.voter_count, op: "==", value: "${3 + params.add}"}
      - {id: active, title: active brokers, metric: status_up.active_count, op: "==", value: "${3 + params.add}", timed: true}
      - {id: leaders, title: topics with a leader, metric: topics_up.with_leader, op: "==", value: "${params.topics}", timed: true}
      - {id: cv, title: coefficient of variation of leaders, metric: balance_up.cv, op: "<", value: "${params.cv_max + (params.add > 1 ? 0.5 * (3 + params.add) / params.topics : 0.0)}", detail: "leaders: ${balance_up.vector}; before: ${rebalanced.before}; own topics now: ${balance_up.own_vector}"}
      - {id: share, title: leaders of the broker with the fewest, metric: balance_up.min_leaders, op: ">=", value: 1}
      - {id: traffic, title: "the fourth broker's share of the traffic", metric: traffic_up.share, op: ">=", value: "${(balance_up.leaders > params.topics + 16 ? 0.0 : max(0.0, params.topics / (3 + params.add) - 1.5) / params.topics)}", detail: "records acknowledged: ${traffic_up.vector}"}
      - {id: lost, title: acknowledged records lost, metric: verify_up.acked_missing, op: "==", value: 0, detail: "${verify_up.acked} acknowledged, ${verify_up.offsets}"}
      - {id: duplicates, title: records twice in a log, metric: verify_up.duplicates + verify_up.client_duplicates, op: "==", value: 0}
      - {id: order, title: breaks of order, metric: verify_up.order_breaks, op: "==", value: 0}
      - {id: all, title: violations of any kind, metric: verify_up.violations, op: "==", value: 0, detail: "${verify_up.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", metric: verify_up.produce_gap_ms, op: "<", value: "${params.gap_max}", detail: "baseline p99 ${verify_up.baseline_p99_ms} ms"}

  - id: scale-down
    title: The fourth broker is drained and removed; then one that is the controller
    needs: [scale-up]
    steps:
      - each: ${reverse(5..3 + params.add)}
        id: further_down
        title: Remove the further brokers, the newest first
        when: params.add > 1
        steps:
          - id: extra_unloaded
            title: Unload a further broker
            broker.unload: {broker: "b${item}"}
            until: {that: empty == true, within: 30s}
          - {id: extra_removed, title: Remove it, cluster.remove: {broker: "b${item}"}}
          - {id: extra_stopped, title: Stop its process, broker.stop: {broker: "b${item}"}}
      - {id: unloaded, title: Unload the fourth broker, use: broker.unload, with: {node_id: "${added.node_id}"}, until: {path: empty, op: "==", value: true, within: 30s}, otherwise: "repeat: it attaches to the running operation"}
      - {id: removed, title: "Remove it, asking any broker", use: cluster.remove, with: {node_id: "${added.node_id}", via: "${cluster.names[1]}"}, otherwise: "the refusal names every blocker and its remedy"}
      - {id: stopped, title: Stop its process, use: broker.stop, with: {broker: "${fourth.name}"}}
      - id: status_down
        title: Wait for full replication
        use: cluster.status
        until: {path: under_replicated, op: "==", value: 0, within: 20s}
      - {id: balance_down, title: Read the balance, use: brokers.balance}
      - {id: topics_down, title: List the topics, use: topic.list, with: {prefix: /default/scale-test-}}
      - {id: returned, title: Start the removed broker again, feature: tombstones, use: broker.restart, with: {broker: "${fourth.name}", within: 10s}, otherwise: "it must say NODE_REMOVED and end with exit code 10"}
      - {id: ended, title: End it, feature: tombstones, use: broker.stop, with: {broker: "${fourth.name}"}}
      # The variant: the broker that goes is the controller.
      - {id: fifth, title: Start another broker, feature: voters, use: broker.start}
      - {id: added_five, title: Admit it, feature: voters, use: cluster.add_node, with: {address: "${fifth.admin}"}}
      - {id: promoted_five, title: Promote it, feature: voters, use: cluster.promote, with: {node_id: "${added_five.node_id}"}}
      - {id: activated_five, title: Activate it, feature: voters, use: broker.activate, with: {node_id: "${added_five.node_id}", reason: controller variant}}
      - {id: rebalanced_five, title: Rebalance, feature: voters, use: brokers.rebalance}
      - {id: controller, title: Make it the controller, feature: voters, use: cluster.transfer, with: {node_id: "${added_five.node_id}"}, otherwise: "the target must be a voter"}
      - {id: unloaded_five, title: "Unload it, the controller", feature: voters, use: broker.unload, with: {node_id: "${added_five.node_id}"}, until: {path: empty, op: "==", value: true, within: 30s}}
      - {id: removed_five, title: "Remove it, the controller", feature: voters, use: cluster.remove, with: {node_id: "${added_five.node_id}", via: "${cluster.names[0]}"}}
      - {id: stopped_five, title: Stop its process, feature: voters, use: broker.stop, with: {broker: "${fifth.name}"}}
      - id: status_five
        title: Wait for full replication
        feature: voters
        use: cluster.status
        until: {path: under_replicated, op: "==", value: 0, within: 20s}
      - {id: topics_five, title: List the topics, feature: voters, use: topic.list, with: {prefix: /default/scale-test-}}
      - {id: after_down, title: See every partition take further records, use: load.wait, with: {load: "${load.id}", per_partition: 5}}
      - {id: during_down, title: Look at the load during the unload, use: load.during, with: {load: "${load.id}", step: unloaded, settle: 2s}}
      - {id: during_five, title: Look at the load during the removal, feature: voters, use: load.during, with: {load: "${load.id}", step: removed_five, settle: 1s}}
      - {id: quiet_down, title: Stop the load, use: load.stop, with: {load: "${load.id}"}}
      - {id: read_down, title: "Wait until the group has read, and committed, everything", use: groups.wait, with: {load: "${load.id}"}, timeout: 60s}
      - {id: verify_down, title: Read everything and judge the history, use: load.verify, with: {load: "${load.id}"}}
    guards:
      - {id: drained_something, title: the unload moved something, metric: unloaded.replica_moves, op: ">=", value: 1}
      - {id: in_flight, title: sends were in flight during the unload, metric: during_down.in_flight, op: ">=", value: 1}
      - {id: was_controller, title: the second broker was the controller when it was removed, feature: voters, metric: removed_five.was_controller, op: "==", value: true}
    criteria:
      - {id: certificate, title: "drain certificate: empty", metric: unloaded.empty, op: "==", value: true, detail: "${unloaded.certificate}"}
      - {id: voters, title: voters, feature: voters, metric: status_down.voter_count, op: "==", value: 3}
      - {id: gone, title: brokers listed, metric: status_down.brokers, op: excludes, value: "${added.node_id}"}
      - {id: leaders, title: topics with a leader, metric: topics_down.with_leader, op: "==", value: "${params.topics}", timed: true}
      - id: cv
        title: coefficient of variation of leaders
        metric: balance_down.cv
        op: "<"
        # Topics that do not divide by 3 cannot be spread evenly: the remainder widens the bound.
        value: "${params.cv_max + float(params.topics % 3) / params.topics}"
        detail: "leaders: ${balance_down.vector}; own topics: ${balance_down.own_vector}"
      - {id: replicas, title: partitions not fully replicated, metric: topics_down.under_replicated, op: "==", value: 0, timed: true}
      - {id: refuses, title: the removed broker serves again, feature: tombstones, metric: returned.serves, op: "==", value: false, detail: "exit code ${returned.exit_code}: ${returned.says}"}
      - {id: certificate_controller, title: "drain certificate of the controller: empty", feature: voters, metric: unloaded_five.empty, op: "==", value: true, detail: "${unloaded_five.certificate}"}
      - {id: voters_controller, title: voters after the controller was removed, feature: voters, metric: status_five.voter_count, op: "==", value: 3}
      - {id: gone_controller, title: brokers listed after that, feature: voters, metric: status_five.brokers, op: excludes, value: "${added_five.node_id}"}
      - {id: leaders_controller, title: topics with a leader after that, feature: voters, metric: topics_five.with_leader, op: "==", value: "${params.topics}", timed: true}
      - {id: lost, title: acknowledged records lost, metric: verify_down.acked_missing, op: "==", value: 0, detail: "${verify_down.acked} acknowledged, ${verify_down.offsets}"}
      - {id: duplicates, title: records twice in a log, metric: verify_down.duplicates + verify_down.client_duplicates, op: "==", value: 0}
      - {id: order, title: breaks of order, metric: verify_down.order_breaks, op: "==", value: 0}
      - {id: readers, title: "records that the group never got, or got again after their commit", metric: verify_down.delivery_errors, op: "==", value: 0, detail: "${verify_down.received} deliveries"}
      - {id: back, title: commits that went back, metric: read_down.commits_back, op: "==", value: 0, detail: "${read_down.first_back}"}
      - {id: all, title: violations of any kind, metric: verify_down.violations, op: "==", value: 0, detail: "${verify_down.first_violation}"}
      - {id: gap, title: "produce gap during the unload, ms", metric: during_down.produce_gap_ms, op: "<", value: "${params.gap_max}"}
      - {id: gap_controller, title: "produce gap at the removal of the controller, ms", feature: voters, metric: during_five.produce_gap_ms, op: "<", value: "${params.gap_max}"}
      - {id: gap_whole, title: "longest produce gap of the whole load, ms", feature: voters, metric: verify_down.produce_gap_ms, op: "<", value: "${params.gap_max}"}

  - id: reliable-topic-move
    title: A topic changes its owner, then its data, while it is written and read
    steps:
      - {id: spare, title: Start one more broker, use: broker.start, timeout: 2m}
      - {id: spare_added, title: Admit it, feature: admission, use: cluster.add_node, with: {address: "${spare.admin}"}}
      - {id: spare_promoted, title: Promote it, feature: voters, use: cluster.promote, with: {node_id: "${spare_added.node_id}"}}
      - id: topic
        title: "Create the topic, before the new broker takes replicas"
        use: topic.create
        with: {name: /default/move-test, dispatch: reliable}
      - {id: spare_active, title: Activate the new broker, use: broker.activate, with: {node_id: "${spare_added.node_id}", reason: topic move}}
      - id: sending
        title: Start the producer and the consumer
        use: load.start
        timeout: 2m # for two JVMs on a busy machine
        with: {id: move, client: "${params.client}", topics: "${topic.kafka_names}", rate: "${params.move_rate}", messages: "${params.messages}", hold_at: ["${params.messages / 2}", "${params.messages * 4 / 5}"]}
      - {id: half, title: Wait for half of the acknowledgements, use: load.wait, with: {load: "${sending.id}", acked: "${params.messages / 2}"}}
      - {id: go_on, title: "Let the producer send on, into the hand-over", use: load.release, with: {load: "${sending.id}", with_disturbance: true}}
      - {id: handed, title: "Hand the topic to another broker", use: topic.move, with: {name: "${topic.name}"}, otherwise: "`ister admin topics describe` shows who leads"}
      - {id: more, title: "Wait for a quarter of the rest", use: load.wait, with: {load: "${sending.id}", acked: "${params.messages * 5 / 8}"}}
      - {id: send_rest, title: "Let the producer send the rest, into the relocation", use: load.release, with: {load: "${sending.id}", with_disturbance: true}}
      - {id: relocated, title: "Relocate its data to the new broker", use: topic.move, with: {name: "${topic.name}", to: "${spare_added.node_id}", replicas: true}, otherwise: "as for a rebalance"}
      - {id: finished, title: Wait for all acknowledgements, use: load.wait, with: {load: "${sending.id}"}}
      - {id: quiet, title: Stop the producer, use: load.stop, with: {load: "${sending.id}"}}
      - id: placed
        title: Wait until the topic is in sync
        use: topic.describe
        with: {name: "${topic.name}"}
        until: {path: in_sync, op: "==", value: 3, within: 20s}
      - {id: during_handed, title: Look at the load during the hand-over, use: load.during, with: {load: "${sending.id}", step: handed, settle: 200ms}}
      - {id: during_relocated, title: Look at the load during the relocation, use: load.during, with: {load: "${sending.id}", step: relocated, settle: 200ms}}
      - {id: verify_move, title: Read everything on the new owner and judge, use: load.verify, with: {load: "${sending.id}"}}
    guards:
      - {id: owner_changed, title: the owner changed, metric: handed.owner_changed, op: "==", value: true}
      - {id: epoch, title: the leader epoch grew, metric: handed.epoch_after - handed.epoch_before, op: ">=", value: 1}
      - {id: in_flight, title: sends were in flight at the hand-over, metric: during_handed.in_flight, op: ">=", value: 1}
      - {id: in_flight_data, title: sends were in flight at the relocation, metric: during_relocated.in_flight, op: ">=", value: 1}
      - {id: baseline, title: a baseline was seen before the hand-over, metric: during_handed.acked_before, op: ">=", value: "${params.messages / 2}"}
      - {id: went_on, title: sends went on after the hand-over, metric: during_handed.acked_after, op: ">=", value: 1}
      - {id: had_none, title: the new broker had no copy before, metric: relocated.replicas_before, op: excludes, value: "${spare_added.node_id}"}
    criteria:
      - {id: acked, title: records acknowledged, metric: verify_move.acked, op: "==", value: "${params.messages}", detail: "client: ${sending.client}"}
      - {id: received, title: records received by the reader that follows, metric: verify_move.received, op: ">=", value: "${params.messages}"}
      - {id: offsets, title: offsets, metric: verify_move.offsets, op: "==", value: "0..${params.messages - 1}"}
      - {id: lost, title: acknowledged records lost, metric: verify_move.acked_missing, op: "==", value: 0}
      - {id: duplicates, title: records twice in the log, metric: verify_move.duplicates + verify_move.client_duplicates, op: "==", value: 0}
      - {id: order, title: "breaks of order (producer, key, time, epoch)", metric: verify_move.order_breaks, op: "==", value: 0}
      - {id: observers, title: observers that disagree, metric: verify_move.disagreements + verify_move.delivery_errors, op: "==", value: 0}
      - {id: all, title: violations of any kind, metric: verify_move.violations, op: "==", value: 0, detail: "${verify_move.first_violation}"}
      - {id: relocated, title: the new broker has a copy, metric: relocated.replicas_after, op: contains, value: "${spare_added.node_id}", detail: "${handed.summary}; then ${relocated.summary}"}
      - {id: leads, title: the broker that leads, metric: placed.leader, op: "==", value: "${spare_added.node_id}"}
      - {id: gap, title: "produce gap at the hand-over, ms", metric: during_handed.produce_gap_ms, op: "<", value: "${params.gap_max}", detail: "hand-over took ${handed.took_ms} ms; p99 before ${verify_move.baseline_p99_ms} ms"}
      - {id: gap_data, title: "produce gap at the relocation, ms", metric: during_relocated.produce_gap_ms, op: "<", value: "${params.gap_max}", detail: "relocation took ${relocated.took_ms} ms"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
