# yaml-language-server: $schema=../schema/scenario.v1.json
# Scales a live cluster up and down and moves a topic, under load, and proves from
# the recorded history that nothing was lost, duplicated or out of order.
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
  move_rate: {type: int, default: 50, min: 5, max: 1000, doc: "records per second on that topic"}
  client: {type: string, default: go, enum: [go, python, java, rust], doc: "language of that topic's producer and consumer; also --client"}
  cv_max: {type: float, default: 0.25, doc: "bound on the coefficient of variation of leaders per broker"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap, ms"}

# Most files need no setup: with the keys `topics` and `load`, the runner starts the cluster, the topics and the load by
# itself (docs/operate/own-scenarios.md). This file names each step and check, because their ids are public: they name
# its MCP tools and its JUnit test cases. In your own file, `id`, `title` and `otherwise` are optional.
setup:
  - cluster.start:
    id: cluster
    title: Start 3 brokers
    timeout: 3m
    otherwise: "all three must be up: see their logs"
  - topic.create: {name: /default/scale-test-, count: "${params.topics}", dispatch: reliable}
    id: topics
    title: Create the topics
    otherwise: "INVALID_REPLICATION_FACTOR: a broker is missing"
  - load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}
    id: load
    title: Start the load on all topics
  - groups.start: {kinds: [cooperative], members: 3, partitions: "${params.topics}"}
    id: group
    title: Have a consumer group read them too
    timeout: 60s
  - load.wait: {acked: "${params.topics * params.rate * 2}"}
    id: warm
    title: Write records, and see a baseline

aspects:
  - id: scale-up
    title: A fourth broker joins and takes its share
    steps:
      - broker.start:
        id: fourth
        title: Start a fourth broker that waits to be added
        timeout: 2m
      - cluster.add_node: {address: "${fourth.admin}"}
        id: added
        title: Admit it as a learner
        feature: admission
        otherwise: the broker must run with --join and an empty data directory
      - cluster.promote: {node_id: "${added.node_id}"}
        id: promoted
        title: Promote it to voter when its gates allow
        feature: voters
        otherwise: "NODE_NOT_CAUGHT_UP: wait a second, repeat"
      - broker.activate: {node_id: "${added.node_id}", reason: scale-up}
        id: activated
        title: Activate it
      - repeat: ${params.add - 1}
        id: further
        title: Add further brokers in the same way
        when: params.add > 1
        steps:
          - {id: extra, title: Start a further broker, broker.start: {}, timeout: 2m}
          - {id: extra_added, title: Admit it, cluster.add_node: {address: "${extra.admin}"}, feature: admission}
          - {id: extra_promoted, title: Promote it, cluster.promote: {node_id: "${extra_added.node_id}"}, feature: voters}
          - {id: extra_active, title: Activate it, broker.activate: {node_id: "${extra_added.node_id}", reason: scale-up}}
      - brokers.plan:
        id: planned
        title: Plan the rebalance
      - brokers.rebalance:
        id: rebalanced
        title: Rebalance
        otherwise: "`ister admin cluster operations show ID` names what blocks"
      - brokers.balance:
        id: balance_up
        title: Read the balance
        until:
          # More than 4 brokers may not share the topics evenly: half a topic for each widens the bound.
          that: "cv < params.cv_max + (params.add > 1 ? 0.5 * (3 + params.add) / params.topics : 0.0)"
          within: 20s
          stable: 3
        otherwise: "not finished: `ister admin cluster moves`"
      - cluster.status:
        id: status_up
        title: Wait for full replication
        until: {that: under_replicated == 0, within: 20s}
        otherwise: "wait: replicas are catching up"
      - topic.list: {prefix: /default/scale-test-}
        id: topics_up
        title: List the topics
      - load.during: {step: rebalanced, settle: 2s}
        id: during_up
        title: Look at the load during the rebalance
      - load.wait: ${params.topics * 5}
        id: after_up
        title: Let the load go on
      - load.traffic: {records: "${params.topics * 5}", node_ids: ["${added.node_id}"]}
        id: traffic_up
        title: Count who acknowledges the next records
      - load.verify: {gaps_from: fourth}
        id: verify_up
        title: Read everything and judge the history
        otherwise: "keep the data directories: a loss is a fault of the broker"
    guards:
      - id: baseline
        title: a baseline was seen before the change
        that: verify_up.baseline_records >= params.topics * params.rate
      - {id: in_flight, title: sends were in flight during the rebalance, that: during_up.in_flight >= 1}
      - {id: moved, title: the rebalance moved replicas, that: rebalanced.replica_moves >= 1}
    criteria:
      - {id: voters, title: voters, that: status_up.voter_count == 3 + params.add, feature: voters}
      - {id: active, title: active brokers, that: status_up.active_count == 3 + params.add, timed: true}
      - {id: leaders, title: topics with a leader, that: topics_up.with_leader == params.topics, timed: true}
      - id: cv
        title: coefficient of variation of leaders
        that: "balance_up.cv < params.cv_max + (params.add > 1 ? 0.5 * (3 + params.add) / params.topics : 0.0)"
        detail: "leaders: ${balance_up.vector}; before: ${rebalanced.before}; own topics now: ${balance_up.own_vector}"
      - {id: share, title: leaders of the broker with the fewest, that: balance_up.min_leaders >= 1}
      - id: traffic
        title: the fourth broker's share of the traffic
        # Half of an even share with the defaults: the 16 partitions of the group's offsets may take the place of one
        # topic. In a cluster with further partitions, the broker's share may consist of those alone.
        that: >-
          traffic_up.share >=
          (balance_up.leaders > params.topics + 16 ? 0.0 : max(0.0, params.topics / (3 + params.add) - 1.5) / params.topics)
        detail: "records acknowledged: ${traffic_up.vector}"
      - id: lost
        title: acknowledged records lost
        that: verify_up.acked_missing == 0
        detail: ${verify_up.acked} acknowledged, ${verify_up.offsets}
      - {id: duplicates, title: records twice in a log, that: verify_up.duplicates + verify_up.client_duplicates == 0}
      - {id: order, title: breaks of order, that: verify_up.order_breaks == 0}
      - id: all
        title: violations of any kind
        that: verify_up.violations == 0
        detail: ${verify_up.first_violation}
      - id: gap
        title: longest produce gap, ms
        that: verify_up.produce_gap_ms < params.gap_max
        detail: baseline p99 ${verify_up.baseline_p99_ms} ms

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
      - broker.unload: {node_id: "${added.node_id}"}
        id: unloaded
        title: Unload the fourth broker
        until: {that: empty == true, within: 30s}
        timeout: 1m
        otherwise: "repeat: it attaches to the running operation"
      - cluster.remove: {node_id: "${added.node_id}", via: "${cluster.names[1]}"}
        id: removed
        title: Remove it, asking any broker
        otherwise: the refusal names every blocker and its remedy
      - broker.stop: {broker: "${fourth.name}"}
        id: stopped
        title: Stop its process
      - cluster.status:
        id: status_down
        title: Wait for full replication
        until: {that: under_replicated == 0, within: 20s}
      - brokers.balance:
        id: balance_down
        title: Read the balance
      - topic.list: {prefix: /default/scale-test-}
        id: topics_down
        title: List the topics
      - broker.restart: {broker: "${fourth.name}", within: 10s}
        id: returned
        title: Start the removed broker again
        feature: tombstones
        otherwise: it must say NODE_REMOVED and end with exit code 10
      - broker.stop: {broker: "${fourth.name}"}
        id: ended
        title: End it
        feature: tombstones
      - load.during: {step: unloaded, settle: 2s}
        id: during_down
        title: Look at the load during the unload
      # The variant: the broker that goes is the controller.
      - broker.start:
        id: fifth
        title: Start another broker
        feature: voters
      - cluster.add_node: {address: "${fifth.admin}"}
        id: added_five
        title: Admit it
        feature: voters
      - cluster.promote: {node_id: "${added_five.node_id}"}
        id: promoted_five
        title: Promote it
        feature: voters
      - broker.activate: {node_id: "${added_five.node_id}", reason: controller variant}
        id: activated_five
        title: Activate it
        feature: voters
      - brokers.rebalance:
        id: rebalanced_five
        title: Rebalance
        feature: voters
      - cluster.transfer: {node_id: "${added_five.node_id}"}
        id: controller
        title: Make it the controller
        feature: voters
        otherwise: the target must be a voter
      - broker.unload: {node_id: "${added_five.node_id}"}
        id: unloaded_five
        title: Unload it, the controller
        feature: voters
        until: {that: empty == true, within: 30s}
        timeout: 1m
      - cluster.remove: {node_id: "${added_five.node_id}", via: "${cluster.names[0]}"}
        id: removed_five
        title: Remove it, the controller
        feature: voters
      - broker.stop: {broker: "${fifth.name}"}
        id: stopped_five
        title: Stop its process
        feature: voters
      - cluster.status:
        id: status_five
        title: Wait for full replication
        feature: voters
        until: {that: under_replicated == 0, within: 20s}
      - topic.list: {prefix: /default/scale-test-}
        id: topics_five
        title: List the topics
        feature: voters
      - load.during: {step: removed_five, settle: 2s}
        id: during_five
        title: Look at the load during the removal
        feature: voters
      - load.wait: ${params.topics * 5}
        id: after_down
        title: Let the load go on
      - load.stop:
        id: quiet_down
        title: Stop the load
      - groups.wait:
        id: read_down
        title: Wait until the group has read, and committed, everything
        timeout: 60s
      - load.verify:
        id: verify_down
        title: Read everything and judge the history
    guards:
      - {id: drained_something, title: the unload moved something, that: unloaded.replica_moves >= 1}
      - {id: in_flight, title: sends were in flight during the unload, that: during_down.in_flight >= 1}
      - id: was_controller
        title: the second broker was the controller when it was removed
        that: removed_five.was_controller == true
        feature: voters
    criteria:
      - id: certificate
        title: "drain certificate: empty"
        that: unloaded.empty == true
        detail: ${unloaded.certificate}
      - {id: voters, title: voters, that: status_down.voter_count == 3, feature: voters}
      - {id: gone, title: brokers listed, metric: status_down.brokers, op: excludes, value: "${added.node_id}"}
      - {id: leaders, title: topics with a leader, that: topics_down.with_leader == params.topics, timed: true}
      - id: cv
        title: coefficient of variation of leaders
        metric: balance_down.cv
        op: "<"
        # Topics that do not divide by 3 cannot be spread evenly: the remainder widens the bound.
        value: ${params.cv_max + 1.0 * (params.topics - params.topics / 3 * 3) / params.topics}
        detail: "leaders: ${balance_down.vector}; own topics: ${balance_down.own_vector}"
      - {id: replicas, title: partitions not fully replicated, that: topics_down.under_replicated == 0, timed: true}
      - id: refuses
        title: the removed broker serves again
        that: returned.serves == false
        feature: tombstones
        detail: "exit code ${returned.exit_code}: ${returned.says}"
      - id: certificate_controller
        title: "drain certificate of the controller: empty"
        that: unloaded_five.empty == true
        feature: voters
        detail: ${unloaded_five.certificate}
      - id: voters_controller
        title: voters after the controller was removed
        that: status_five.voter_count == 3
        feature: voters
      - id: gone_controller
        title: brokers listed after that
        metric: status_five.brokers
        op: excludes
        value: ${added_five.node_id}
        feature: voters
      - id: leaders_controller
        title: topics with a leader after that
        that: topics_five.with_leader == params.topics
        feature: voters
        timed: true
      - id: lost
        title: acknowledged records lost
        that: verify_down.acked_missing == 0
        detail: ${verify_down.acked} acknowledged, ${verify_down.offsets}
      - id: duplicates
        title: records twice in a log
        that: verify_down.duplicates + verify_down.client_duplicates == 0
      - {id: order, title: breaks of order, that: verify_down.order_breaks == 0}
      - id: readers
        title: records that the group never got, or got again after their commit
        that: verify_down.delivery_errors == 0
        detail: ${verify_down.received} deliveries
      - {id: back, title: commits that went back, that: read_down.commits_back == 0, detail: "${read_down.first_back}"}
      - id: all
        title: violations of any kind
        that: verify_down.violations == 0
        detail: ${verify_down.first_violation}
      - {id: gap, title: "produce gap during the unload, ms", that: during_down.produce_gap_ms < params.gap_max}
      - id: gap_controller
        title: produce gap at the removal of the controller, ms
        that: during_five.produce_gap_ms < params.gap_max
        feature: voters
      - id: gap_whole
        title: longest produce gap of the whole load, ms
        that: verify_down.produce_gap_ms < params.gap_max
        feature: voters

  - id: reliable-topic-move
    title: A topic changes its owner, then its data, while it is written and read
    steps:
      - broker.start:
        id: spare
        title: Start one more broker
        timeout: 2m
      - cluster.add_node: {address: "${spare.admin}"}
        id: spare_added
        title: Admit it
        feature: admission
      - cluster.promote: {node_id: "${spare_added.node_id}"}
        id: spare_promoted
        title: Promote it
        feature: voters
      - topic.create: {name: /default/move-test, dispatch: reliable}
        id: topic
        title: Create the topic, before the new broker takes replicas
      - broker.activate: {node_id: "${spare_added.node_id}", reason: topic move}
        id: spare_active
        title: Activate the new broker
      - load.start:
          id: move
          client: ${params.client}
          topics: ${topic.kafka_names}
          rate: ${params.move_rate}
          messages: ${params.messages}
          hold_at: ["${params.messages / 2}", "${params.messages * 4 / 5}"]
        id: sending
        title: Start the producer and the consumer
        timeout: 2m # for two JVMs on a busy machine
      - load.wait: {load: "${sending.id}", acked: "${params.messages / 2}"}
        id: half
        title: Wait for half of the acknowledgements
      - load.release: {load: "${sending.id}", with_disturbance: true}
        id: go_on
        title: Let the producer send on, into the hand-over
      - topic.move: {name: "${topic.name}"}
        id: handed
        title: Hand the topic to another broker
        otherwise: "`ister admin topics describe` shows who leads"
      - load.wait: {load: "${sending.id}", acked: "${params.messages * 5 / 8}"}
        id: more
        title: Wait for a quarter of the rest
      - load.release: {load: "${sending.id}", with_disturbance: true}
        id: send_rest
        title: Let the producer send the rest, into the relocation
      - topic.move: {name: "${topic.name}", to: "${spare_added.node_id}", replicas: true}
        id: relocated
        title: Relocate its data to the new broker
        otherwise: as for a rebalance
      - load.wait: {load: "${sending.id}"}
        id: finished
        title: Wait for all acknowledgements
      - load.stop: {load: "${sending.id}"}
        id: quiet
        title: Stop the producer
      - topic.describe: {name: "${topic.name}"}
        id: placed
        title: Wait until the topic is in sync
        until: {that: in_sync == 3, within: 20s}
      - load.during: {load: "${sending.id}", step: handed, settle: 200ms}
        id: during_handed
        title: Look at the load during the hand-over
      - load.during: {load: "${sending.id}", step: relocated, settle: 200ms}
        id: during_relocated
        title: Look at the load during the relocation
      - load.verify: {load: "${sending.id}"}
        id: verify_move
        title: Read everything on the new owner and judge
    guards:
      - {id: owner_changed, title: the owner changed, that: handed.owner_changed == true}
      - {id: epoch, title: the leader epoch grew, that: handed.epoch_after - handed.epoch_before >= 1}
      - {id: in_flight, title: sends were in flight at the hand-over, that: during_handed.in_flight >= 1}
      - {id: in_flight_data, title: sends were in flight at the relocation, that: during_relocated.in_flight >= 1}
      - id: baseline
        title: a baseline was seen before the hand-over
        that: during_handed.acked_before >= params.messages / 2
      - {id: went_on, title: sends went on after the hand-over, that: during_handed.acked_after >= 1}
      - id: had_none
        title: the new broker had no copy before
        metric: relocated.replicas_before
        op: excludes
        value: ${spare_added.node_id}
    criteria:
      - id: acked
        title: records acknowledged
        that: verify_move.acked == params.messages
        detail: "client: ${sending.client}"
      - id: received
        title: records received by the reader that follows
        that: verify_move.received >= params.messages
      - {id: offsets, title: offsets, metric: verify_move.offsets, op: "==", value: "0..${params.messages - 1}"}
      - {id: lost, title: acknowledged records lost, that: verify_move.acked_missing == 0}
      - id: duplicates
        title: records twice in the log
        that: verify_move.duplicates + verify_move.client_duplicates == 0
      - {id: order, title: "breaks of order (producer, key, time, epoch)", that: verify_move.order_breaks == 0}
      - id: observers
        title: observers that disagree
        that: verify_move.disagreements + verify_move.delivery_errors == 0
      - id: all
        title: violations of any kind
        that: verify_move.violations == 0
        detail: ${verify_move.first_violation}
      - id: relocated
        title: the new broker has a copy
        metric: relocated.replicas_after
        op: contains
        value: ${spare_added.node_id}
        detail: ${handed.summary}; then ${relocated.summary}
      - {id: leads, title: the broker that leads, that: placed.leader == spare_added.node_id}
      - id: gap
        title: produce gap at the hand-over, ms
        that: during_handed.produce_gap_ms < params.gap_max
        detail: hand-over took ${handed.took_ms} ms; p99 before ${verify_move.baseline_p99_ms} ms
      - id: gap_data
        title: produce gap at the relocation, ms
        that: during_relocated.produce_gap_ms < params.gap_max
        detail: relocation took ${relocated.took_ms} ms

on_failure:
  - capture.state:
    id: captured
    title: Keep the state of the cluster
