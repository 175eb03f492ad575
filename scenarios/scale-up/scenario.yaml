# yaml-language-server: $schema=../schema/scenario.v1.json
apiVersion: scenario/v1
id: scale-up
title: A fourth broker joins and takes its share
description: Three brokers have 12 reliable topics under steady load. A fourth is admitted, and gets its share of them.
setups: [process, container, compose, netns, kubernetes, attach, kafka]
deadline: 6m

params:
  add: {type: int, default: 1, min: 1, max: 6, doc: "brokers that join; each broker needs a topic to lead"}
  cv_max: {type: float, default: 0.25, doc: "bound on the coefficient of variation of leaders per broker"}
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
  - id: scale-up
    steps:
      - {id: fourth, title: Start a fourth broker that waits to be added, broker.start: {}, timeout: 2m}
      - {id: added, title: Admit it as a learner, cluster.add_node: {address: "${fourth.admin}"}, feature: admission,
         otherwise: the broker must run with --join and an empty data directory}
      - {id: promoted, title: Promote it to voter when its gates allow, cluster.promote: {node_id: "${added.node_id}"},
         feature: voters, otherwise: "NODE_NOT_CAUGHT_UP: wait a second, repeat"}
      - {id: activated, title: Activate it, broker.activate: {node_id: "${added.node_id}", reason: scale-up}}
      - id: further
        title: Add further brokers in the same way
        when: params.add > 1
        repeat: ${params.add - 1}
        steps:
          - {id: extra, title: Start a further broker, broker.start: {}, timeout: 2m}
          - {id: extra_added, title: Admit it, cluster.add_node: {address: "${extra.admin}"}, feature: admission}
          - {id: extra_promoted, title: Promote it, cluster.promote: {node_id: "${extra_added.node_id}"},
             feature: voters}
          - {id: extra_active, title: Activate it,
             broker.activate: {node_id: "${extra_added.node_id}", reason: scale-up}}

      - {id: planned, title: Plan the rebalance, brokers.plan: {}}
      - {id: rebalanced, title: Rebalance, brokers.rebalance: {},
         otherwise: "`ister admin cluster operations show ID` names what blocks"}
      # More than 4 brokers may not share the topics evenly: half a topic for each widens the bound.
      - {id: balance_up, title: Read the balance, brokers.balance: {},
         until: {within: 20s, stable: 3,
           that: "cv < params.cv_max + (params.add > 1 ? 0.5 * (3 + params.add) / params.topics : 0.0)"},
         otherwise: "not finished: `ister admin cluster moves`"}
      - {id: status_up, title: Wait for full replication, cluster.status: {},
         until: {that: under_replicated == 0, within: 20s}, otherwise: "wait: replicas are catching up"}

      - {id: topics_up, title: List the topics, topic.list: {prefix: /default/scale-test-}}
      - {id: during_up, title: Look at the load during the rebalance, load.during: {step: rebalanced, settle: 0s}}
      - {id: after_up, title: See every partition take further records, load.wait: {per_partition: 5}}
      - {id: traffic_up, title: Count who acknowledges the next records,
         load.traffic: {records: "${params.topics * 5}", node_ids: ["${added.node_id}"]}}
      - {id: verify_up, title: Read everything and judge the history, load.verify: {gaps_from: fourth},
         otherwise: "keep the data directories: a loss is a fault of the broker"}

    guards:
      - {id: baseline, title: a baseline was seen before the change,
         that: verify_up.baseline_records >= params.topics * params.rate}
      - {id: in_flight, title: sends were in flight during the rebalance, that: during_up.in_flight >= 1}
      - {id: moved, title: the rebalance moved replicas, that: rebalanced.replica_moves >= 1}

    criteria:
      - {id: voters, title: voters, that: status_up.voter_count == 3 + params.add, feature: voters}
      - {id: active, title: active brokers, that: status_up.active_count == 3 + params.add, timed: true}
      - {id: leaders, title: topics with a leader, that: topics_up.with_leader == params.topics, timed: true}
      - {id: cv, title: coefficient of variation of leaders,
         that: "balance_up.cv < params.cv_max + (params.add > 1 ? 0.5 * (3 + params.add) / params.topics : 0.0)",
         detail: "leaders: ${balance_up.vector}; before: ${rebalanced.before};
           own topics now: ${balance_up.own_vector}"}
      - {id: share, title: leaders of the broker with the fewest, that: balance_up.min_leaders >= 1}
      # Half of an even share with the defaults: the 16 partitions of the group's offsets may take the place of one
      # topic. In a cluster with further partitions, the broker's share may consist of those alone.
      - {id: traffic, title: the fourth broker's share of the traffic,
         that: "traffic_up.share >= (balance_up.leaders > params.topics + 16 ? 0.0 :
           max(0.0, params.topics / (3 + params.add) - 1.5) / params.topics)",
         detail: "records acknowledged: ${traffic_up.vector}"}
      - {id: lost, title: acknowledged records lost, that: verify_up.acked_missing == 0,
         detail: "${verify_up.acked} acknowledged, ${verify_up.offsets}"}
      - {id: duplicates, title: records twice in a log, that: verify_up.duplicates + verify_up.client_duplicates == 0}
      - {id: order, title: breaks of order, that: verify_up.order_breaks == 0}
      - {id: all, title: violations of any kind, that: verify_up.violations == 0,
         detail: "${verify_up.first_violation}"}
      - {id: gap, title: "longest produce gap, ms", that: verify_up.produce_gap_ms < params.gap_max,
         detail: "baseline p99 ${verify_up.baseline_p99_ms} ms"}
