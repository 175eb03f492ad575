# yaml-language-server: $schema=../schema/scenario.v1.json
apiVersion: scenario/v1
id: scale-down
title: The fourth broker is drained and removed; then one that is the controller
description: After a scale-up, the new broker is drained and removed under load. Then so is the controller.
setups: [process, container, compose, netns, kubernetes, attach, kafka]
deadline: 6m

aspects:
  # The cluster, the load and the parameters are those of scale-up. To use a copy of it, give the path of that file.
  - {include: scale-up, judged: false}
  - id: scale-down
    needs: [scale-up]
    steps:
      - id: further_down
        title: Remove the further brokers, the newest first
        when: params.add > 1
        each: ${reverse(5..3 + params.add)}
        steps:
          - {id: extra_unloaded, title: Unload a further broker, broker.unload: {broker: "b${item}"},
             until: {that: empty == true, within: 30s}}
          - {id: extra_removed, title: Remove it, cluster.remove: {broker: "b${item}"}}
          - {id: extra_stopped, title: Stop its process, broker.stop: {broker: "b${item}"}}
      - {id: unloaded, title: Unload the fourth broker, broker.unload: {node_id: "${added.node_id}"}, timeout: 1m,
         until: {that: empty == true, within: 30s}, otherwise: "repeat: it attaches to the running operation"}
      - {id: removed, title: "Remove it, asking any broker", otherwise: the refusal names every blocker and its remedy,
         cluster.remove: {node_id: "${added.node_id}", via: "${cluster.names[1]}"}}
      - {id: stopped, title: Stop its process, broker.stop: {broker: "${fourth.name}"}}
      - {id: status_down, title: Wait for full replication, cluster.status: {},
         until: {that: under_replicated == 0, within: 20s}}
      - {id: balance_down, title: Read the balance, brokers.balance: {}}
      - {id: topics_down, title: List the topics, topic.list: {prefix: /default/scale-test-}}
      - {id: returned, title: Start the removed broker again, broker.restart: {broker: "${fourth.name}", within: 10s},
         feature: tombstones, otherwise: it must say NODE_REMOVED and end with exit code 10}
      - {id: ended, title: End it, broker.stop: {broker: "${fourth.name}"}, feature: tombstones}

      # Once more, with a broker that is the controller. A setup without voters skips this.
      - {id: fifth, title: Start another broker, feature: voters, broker.start: {}}
      - {id: added_five, title: Admit it, feature: voters, cluster.add_node: {address: "${fifth.admin}"}}
      - {id: promoted_five, title: Promote it, feature: voters, cluster.promote: {node_id: "${added_five.node_id}"}}
      - {id: activated_five, title: Activate it, feature: voters,
         broker.activate: {node_id: "${added_five.node_id}", reason: controller variant}}
      - {id: rebalanced_five, title: Rebalance, feature: voters, brokers.rebalance: {}}
      - {id: controller, title: Make it the controller, feature: voters,
         cluster.transfer: {node_id: "${added_five.node_id}"}, otherwise: the target must be a voter}
      - {id: unloaded_five, title: "Unload it, the controller", feature: voters, timeout: 1m,
         broker.unload: {node_id: "${added_five.node_id}"}, until: {that: empty == true, within: 30s}}
      - {id: removed_five, title: "Remove it, the controller", feature: voters,
         cluster.remove: {node_id: "${added_five.node_id}", via: "${cluster.names[0]}"}}
      - {id: stopped_five, title: Stop its process, feature: voters, broker.stop: {broker: "${fifth.name}"}}
      - {id: status_five, title: Wait for full replication, feature: voters, cluster.status: {},
         until: {that: under_replicated == 0, within: 20s}}
      - {id: topics_five, title: List the topics, feature: voters, topic.list: {prefix: /default/scale-test-}}

      # The load is looked at last, so that the time in which gaps still count passes beside other steps.
      - {id: after_down, title: See every partition take further records, load.wait: {per_partition: 5}}
      - {id: during_down, title: Look at the load during the unload, load.during: {step: unloaded, settle: 2s}}
      - {id: during_five, title: Look at the load during the removal, feature: voters,
         load.during: {step: removed_five, settle: 1s}}
      - {id: quiet_down, title: Stop the load, load.stop: {}}
      - {id: read_down, title: "Wait until the group has read, and committed, everything",
         groups.wait: {}, timeout: 60s}
      - {id: verify_down, title: Read everything and judge the history, load.verify: {}}

    guards:
      - {id: drained_something, title: the unload moved something, that: unloaded.replica_moves >= 1}
      - {id: in_flight, title: sends were in flight during the unload, that: during_down.in_flight >= 1}
      - {id: was_controller, title: the second broker was the controller when it was removed, feature: voters,
         that: removed_five.was_controller == true}

    criteria:
      - {id: certificate, title: "drain certificate: empty", that: unloaded.empty == true,
         detail: "${unloaded.certificate}"}
      - {id: voters, title: voters, that: status_down.voter_count == 3, feature: voters}
      - {id: gone, title: brokers listed, metric: status_down.brokers, op: excludes, value: "${added.node_id}"}
      - {id: leaders, title: topics with a leader, that: topics_down.with_leader == params.topics, timed: true}
      # Topics that do not divide by 3 cannot be spread evenly: the remainder widens the bound.
      - {id: cv, title: coefficient of variation of leaders,
         that: balance_down.cv < params.cv_max + float(params.topics % 3) / params.topics,
         detail: "leaders: ${balance_down.vector}; own topics: ${balance_down.own_vector}"}
      - {id: replicas, title: partitions not fully replicated, that: topics_down.under_replicated == 0, timed: true}
      - {id: refuses, title: the removed broker serves again, that: returned.serves == false, feature: tombstones,
         detail: "exit code ${returned.exit_code}: ${returned.says}"}
      - {id: certificate_controller, title: "drain certificate of the controller: empty", feature: voters,
         that: unloaded_five.empty == true, detail: "${unloaded_five.certificate}"}
      - {id: voters_controller, title: voters after the controller was removed, feature: voters,
         that: status_five.voter_count == 3}
      - {id: gone_controller, title: brokers listed after that, feature: voters,
         metric: status_five.brokers, op: excludes, value: "${added_five.node_id}"}
      - {id: leaders_controller, title: topics with a leader after that, feature: voters,
         that: topics_five.with_leader == params.topics, timed: true}
      - {id: lost, title: acknowledged records lost, that: verify_down.acked_missing == 0,
         detail: "${verify_down.acked} acknowledged, ${verify_down.offsets}"}
      - {id: duplicates, title: records twice in a log,
         that: verify_down.duplicates + verify_down.client_duplicates == 0}
      - {id: order, title: breaks of order, that: verify_down.order_breaks == 0}
      - {id: readers, title: "records that the group never got, or got again after their commit",
         that: verify_down.delivery_errors == 0, detail: "${verify_down.received} deliveries"}
      - {id: back, title: commits that went back, that: read_down.commits_back == 0, detail: "${read_down.first_back}"}
      - {id: all, title: violations of any kind, that: verify_down.violations == 0,
         detail: "${verify_down.first_violation}"}
      - {id: gap, title: "produce gap during the unload, ms", that: during_down.produce_gap_ms < params.gap_max}
      - {id: gap_controller, title: "produce gap at the removal of the controller, ms", feature: voters,
         that: during_five.produce_gap_ms < params.gap_max}
      - {id: gap_whole, title: "longest produce gap of the whole load, ms", feature: voters,
         that: verify_down.produce_gap_ms < params.gap_max}
