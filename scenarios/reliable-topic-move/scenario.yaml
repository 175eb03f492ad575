# yaml-language-server: $schema=../schema/scenario.v1.json
apiVersion: scenario/v1
id: reliable-topic-move
title: A topic changes its owner, then its data, while it is written and read
description: Beside a steady load, a topic's leader and then a replica move. Its 200 records keep contiguous offsets.
setups: [process, container, compose, netns, kubernetes, attach, kafka]
deadline: 6m

params:
  messages: {type: int, default: 200, min: 40, max: 100000, doc: "records of the topic that is moved"}
  move_rate: {type: int, default: 100, min: 5, max: 1000, doc: "records per second on that topic"}
  client: {type: string, default: go, enum: [go, python, java, rust],
    doc: "language of that topic's producer and consumer; also --client"}
  topics: {type: int, default: 12, min: 4, max: 200, doc: "reliable topics under load; a multiple of 4 spreads evenly"}
  rate: {type: int, default: 20, min: 1, max: 1000, doc: "records per second on each topic"}
  gap_max: {type: float, default: 1000, doc: "bound on the longest produce gap, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, timeout: 3m,
     otherwise: "all three must be up: see their logs"}
  - {id: topics, title: Create the topics, otherwise: "INVALID_REPLICATION_FACTOR: a broker is missing",
     topic.create: {name: /default/scale-test-, count: "${params.topics}", dispatch: reliable}}
  - {id: load, title: Start the load on all topics,
     load.start: {id: steady, topics: "${topics.kafka_names}", rate: "${params.rate}"}}
  - {id: group, title: Have a consumer group read them too, timeout: 60s,
     groups.start: {kinds: [cooperative], members: 3, partitions: "${params.topics}"}}
  - {id: warm, title: "Write records, and see a baseline", load.wait: {acked: "${params.topics * params.rate}"}}
on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}

aspects:
  - id: reliable-topic-move
    steps:
      - {id: spare, title: Start one more broker, broker.start: {}, timeout: 2m}
      - {id: spare_added, title: Admit it, cluster.add_node: {address: "${spare.admin}"}, feature: admission}
      - {id: spare_promoted, title: Promote it, cluster.promote: {node_id: "${spare_added.node_id}"}, feature: voters}
      - {id: topic, title: "Create the topic, before the new broker takes replicas",
         topic.create: {name: /default/move-test, dispatch: reliable}}
      - {id: spare_active, title: Activate the new broker,
         broker.activate: {node_id: "${spare_added.node_id}", reason: topic move}}

      # The producer holds twice, and sends on as each move begins. The timeout is for two JVMs on a busy machine.
      - {id: sending, title: Start the producer and the consumer, timeout: 2m,
         load.start: {id: move, client: "${params.client}", topics: "${topic.kafka_names}", rate: "${params.move_rate}",
           messages: "${params.messages}", hold_at: ["${params.messages / 2}", "${params.messages * 4 / 5}"]}}
      - {id: half, title: Wait for half of the acknowledgements,
         load.wait: {load: "${sending.id}", acked: "${params.messages / 2}"}}
      - {id: go_on, title: "Let the producer send on, into the hand-over",
         load.release: {load: "${sending.id}", with_disturbance: true}}
      - {id: handed, title: Hand the topic to another broker, topic.move: {name: "${topic.name}"},
         otherwise: "`ister admin topics describe` shows who leads"}
      - {id: more, title: Wait for a quarter of the rest,
         load.wait: {load: "${sending.id}", acked: "${params.messages * 5 / 8}"}}
      - {id: send_rest, title: "Let the producer send the rest, into the relocation",
         load.release: {load: "${sending.id}", with_disturbance: true}}
      - {id: relocated, title: Relocate its data to the new broker, otherwise: as for a rebalance,
         topic.move: {name: "${topic.name}", to: "${spare_added.node_id}", replicas: true}}

      - {id: finished, title: Wait for all acknowledgements, load.wait: {load: "${sending.id}"}}
      - {id: quiet, title: Stop the producer, load.stop: {load: "${sending.id}"}}
      - {id: placed, title: Wait until the topic is in sync, topic.describe: {name: "${topic.name}"},
         until: {that: in_sync == 3, within: 20s}}
      - {id: during_handed, title: Look at the load during the hand-over,
         load.during: {load: "${sending.id}", step: handed, settle: 200ms}}
      - {id: during_relocated, title: Look at the load during the relocation,
         load.during: {load: "${sending.id}", step: relocated, settle: 200ms}}
      - {id: verify_move, title: Read everything on the new owner and judge, load.verify: {load: "${sending.id}"}}

    guards:
      - {id: owner_changed, title: the owner changed, that: handed.owner_changed == true}
      - {id: epoch, title: the leader epoch grew, that: handed.epoch_after - handed.epoch_before >= 1}
      - {id: in_flight, title: sends were in flight at the hand-over, that: during_handed.in_flight >= 1}
      - {id: in_flight_data, title: sends were in flight at the relocation, that: during_relocated.in_flight >= 1}
      - {id: baseline, title: a baseline was seen before the hand-over,
         that: during_handed.acked_before >= params.messages / 2}
      - {id: went_on, title: sends went on after the hand-over, that: during_handed.acked_after >= 1}
      - {id: had_none, title: the new broker had no copy before,
         metric: relocated.replicas_before, op: excludes, value: "${spare_added.node_id}"}

    criteria:
      - {id: acked, title: records acknowledged, that: verify_move.acked == params.messages,
         detail: "client: ${sending.client}"}
      - {id: received, title: records received by the reader that follows,
         that: verify_move.received >= params.messages}
      - {id: offsets, title: offsets, metric: verify_move.offsets, op: "==", value: "0..${params.messages - 1}"}
      - {id: lost, title: acknowledged records lost, that: verify_move.acked_missing == 0}
      - {id: duplicates, title: records twice in the log,
         that: verify_move.duplicates + verify_move.client_duplicates == 0}
      - {id: order, title: "breaks of order (producer, key, time, epoch)", that: verify_move.order_breaks == 0}
      - {id: observers, title: observers that disagree,
         that: verify_move.disagreements + verify_move.delivery_errors == 0}
      - {id: all, title: violations of any kind, that: verify_move.violations == 0,
         detail: "${verify_move.first_violation}"}
      - {id: relocated, title: the new broker has a copy, detail: "${handed.summary}; then ${relocated.summary}",
         metric: relocated.replicas_after, op: contains, value: "${spare_added.node_id}"}
      - {id: leads, title: the broker that leads, that: placed.leader == spare_added.node_id}
      - {id: gap, title: "produce gap at the hand-over, ms", that: during_handed.produce_gap_ms < params.gap_max,
         detail: "hand-over took ${handed.took_ms} ms; p99 before ${verify_move.baseline_p99_ms} ms"}
      - {id: gap_data, title: "produce gap at the relocation, ms",
         that: during_relocated.produce_gap_ms < params.gap_max, detail: "relocation took ${relocated.took_ms} ms"}
