# yaml-language-server: $schema=../schema/scenario.v1.json
# Transfers between accounts are consumed, processed and produced in transactions while
# a broker joins, one that coordinates transactions is drained and removed, and another
# is killed.
apiVersion: scenario/v1
id: exactly-once
title: Make each transfer exactly once while brokers join, leave and die
description: >-
  Records are transfers between accounts. A group consumes them and writes what one account gives and another gets, in
  transactions that also hold its offsets; one transaction in ten is aborted. Whatever becomes of the brokers, each transfer is
  made once, and a reader of committed records never sees another sum.
risk: destructive
setups: [process, container, netns, kubernetes]
deadline: 6m
cluster: {brokers: 3}

params:
  partitions: {type: int, default: 12, min: 1, max: 200, doc: "partitions of transfers and of accounts"}
  processors: {type: int, default: 3, min: 1, max: 50, doc: "members of the group that makes the transfers"}
  rate: {type: int, default: 120, min: 10, max: 10000, doc: "transfers per second"}
  gap_max: {type: float, default: 5000, doc: "bound on the time from making an entry to its commit, ms"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: transfers, title: Create the topic of transfers, topic.create: {name: /default/transfers, partitions: "${params.partitions}"}}
  - {id: accounts, title: Create the topic of accounts, topic.create: {name: /default/accounts, partitions: "${params.partitions}"}}
  - {id: load, title: Start writing transfers, load.start: {id: transfers, topics: "${transfers.kafka_names}", rate: "${params.rate}", keys: "${params.partitions * 10}"}}
  - {id: bank, title: Have a group make them, transactions.start: {id: accounts, load: "${load.id}", into: "${accounts.kafka_names[0]}", processors: "${params.processors}"}}
  - {id: warm, title: See a baseline, transactions.wait: {id: "${bank.id}", more: 20}, timeout: 60s, otherwise: "`ister admin groups describe accounts` shows the members"}

aspects:
  - id: planned
    title: A broker joins, and a coordinator of transactions is drained and removed
    steps:
      - {id: fourth, title: Start a fourth broker, broker.start: {}}
      - {id: added, title: Admit it, cluster.add_node: {address: "${fourth.admin}"}}
      - {id: promoted, title: Promote it, cluster.promote: {node_id: "${added.node_id}"}}
      - {id: activated, title: Activate it, broker.activate: {node_id: "${added.node_id}", reason: more transfers}}
      - {id: rebalanced, title: "Have it take its share, of transactions too", brokers.rebalance: {}, timeout: 90s}
      - {id: during_join, title: Look at the transactions meanwhile, load.during: {gaps_from: fourth, load: "${bank.id}", step: rebalanced, settle: 2s}}
      - {id: coordinator, title: Find a coordinator of transactions, transactions.coordinator: {id: "${bank.id}"}}
      - {id: drained, title: Drain it, broker.unload: {node_id: "${coordinator.node_id}"}, until: {that: empty == true, within: 60s}, timeout: 90s}
      - {id: successor, title: See who coordinates now, transactions.coordinator: {id: "${bank.id}"}}
      - {id: removed, title: Remove the drained broker, cluster.remove: {node_id: "${coordinator.node_id}"}}
      - {id: stopped, title: Stop its process, broker.stop: "${coordinator.broker}"}
      - {id: after, title: Let the transactions go on, transactions.wait: {id: "${bank.id}", more: 10}, timeout: 60s}
      - {id: during_drain, title: Look at them during the drain, load.during: {load: "${bank.id}", step: drained, settle: 2s}}
    guards:
      - {id: moved, title: the rebalance moved replicas, that: rebalanced.replica_moves >= 1}
      - {id: went, title: "the coordinator changed: the old one", that: coordinator.node_id != successor.node_id}
    criteria:
      - {id: gap_join, title: "longest time without a commit while a broker joined, ms", that: during_join.produce_gap_ms < params.gap_max}
      - {id: gap_drain, title: "and while a coordinator was drained, ms", that: during_drain.produce_gap_ms < params.gap_max}

  - id: killed
    title: A coordinator of transactions is killed
    needs: [planned]
    steps:
      - {id: victim, title: Find a coordinator of transactions, transactions.coordinator: {id: "${bank.id}"}}
      - {id: kill, title: Kill it, broker.kill: "${victim.broker}"}
      - {id: on, title: Let the transactions go on, transactions.wait: {id: "${bank.id}", more: 20}, timeout: 60s}
      - {id: back, title: Start it again, broker.restart: "${victim.broker}"}
      - {id: synced, title: Wait until everything is in sync, cluster.status: {}, until: {that: under_replicated == 0, within: 30s}}
      - {id: stop, title: Stop writing transfers, load.stop: {load: "${load.id}"}}
      - {id: made, title: Wait until all of them are made, transactions.wait: {id: "${bank.id}"}, timeout: 60s, otherwise: "`ister admin groups lag accounts` shows which are not"}
      - {id: during_kill, title: Look at the transactions after the kill, load.during: {load: "${bank.id}", step: kill, settle: 15s}}
      - {id: source, title: Read the transfers and judge their history, load.verify: {load: "${load.id}"}}
      - {id: verify, title: "Read the accounts, add them up and judge the whole history", transactions.verify: {id: "${bank.id}"}}
    guards:
      - {id: many, title: transactions were committed, that: verify.transactions >= 50}
      - {id: some, title: transactions were aborted, that: verify.aborted >= 1}
      - {id: looked, title: the sum was taken while transactions went on, that: verify.looks >= 20}
    criteria:
      - {id: sum, title: times that a reader of committed records saw another sum, that: verify.sum_changes == 0, detail: "taken ${verify.looks} times"}
      - {id: unmade, title: transfers that were not made, that: verify.never_processed == 0, detail: "${source.acked} transfers, ${verify.transactions} transactions"}
      - {id: twice, title: transfers that were made twice, that: verify.processed_twice == 0}
      - {id: aborted, title: aborted entries that a reader of committed records saw, that: verify.aborted_visible == 0, detail: "${verify.aborted} transactions were aborted"}
      - {id: lost, title: committed entries or transfers lost, that: verify.committed_lost + source.acked_missing == 0}
      - {id: gap, title: "longest time without a commit after the kill, ms", that: during_kill.produce_gap_ms < params.gap_max * 3}
      - {id: all, title: violations of any kind, that: verify.violations + source.violations == 0, detail: "${verify.first_violation} ${source.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
