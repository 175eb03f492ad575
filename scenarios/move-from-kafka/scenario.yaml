# yaml-language-server: $schema=../schema/scenario.v1.json
# Moves the topics and the applications of a real Apache Kafka to Ister, and judges one history over both clusters.
apiVersion: scenario/v1
id: move-from-kafka
title: Move live applications from Apache Kafka to Ister
description: >-
  Three nodes of Apache Kafka serve a producer, two consumer groups and processors that write in transactions. Standby topics
  in Ister follow them, through the crash of a Kafka node. The applications stop, the standbys are promoted, and the applications
  go on in Ister. Nothing is lost, doubled or reordered, nothing aborted is visible, and every group goes on where it was.
  It needs Java 17 or newer, and Maven or KAFKA_HOME.
risk: destructive
setups: [process]
deadline: 15m
cluster: {brokers: 3}

params:
  partitions: {type: int, default: 6, min: 2, max: 200, doc: "partitions of each topic"}
  rate: {type: int, default: 100, min: 10, max: 10000, doc: "orders per second"}
  kafka_version: {type: string, default: "", doc: "version of Kafka, such as 4.1.0; default: that in KAFKA_HOME, or else 4.4.0"}

setup:
  - {id: kafka, title: Start 3 nodes of Apache Kafka, use: kafka.start, with: {version: "${params.kafka_version}"}, timeout: 10m, otherwise: "it needs Java 17 or newer, and Maven or KAFKA_HOME"}
  - {id: cluster, title: Start 3 brokers of Ister, use: cluster.start, otherwise: "all three must be up: see their logs"}
  - {id: topics, title: Create the topics in Kafka, use: kafka.topics, with: {names: [orders, accounts], partitions: "${params.partitions}"}}
  - {id: load, title: Write orders to Kafka, use: load.start, with: {id: orders, in_kafka: true, topics: [orders], rate: "${params.rate}", keys: "${params.partitions * 10}"}}
  - {id: groups, title: Have two groups read them, use: groups.start, with: {load: "${load.id}", kinds: [cooperative, consumer], members: 2, partitions: "${params.partitions}"}, timeout: 2m}
  - {id: bank, title: Have processors book them in transactions, use: transactions.start, with: {id: accounts, load: "${load.id}", into: accounts, processors: 2}}
  - {id: warm, title: Let transactions commit and abort, use: transactions.wait, with: {id: "${bank.id}", more: 25}, timeout: 2m}

aspects:
  - id: move
    title: The applications move, and nothing is left behind
    steps:
      - {id: orders, title: Follow the orders, use: standby.follow, with: {name: /default/orders, source: orders, source_cluster: "${kafka.brokers}"}}
      - {id: accounts, title: Follow the accounts, use: standby.follow, with: {name: /default/accounts, source: accounts, source_cluster: "${kafka.brokers}"}}
      - {id: followed, title: Write more orders, use: load.wait, with: {load: "${load.id}", more: "${params.rate * 2}"}}
      - {id: crash, title: Kill a node of Kafka, use: kafka.kill, with: {node: 1}}
      - {id: elected, title: Write orders to its new leaders, use: load.wait, with: {load: "${load.id}", more: "${params.rate * 2}"}, timeout: 2m}
      - {id: recovered, title: Let the transactions go on, use: transactions.wait, with: {id: "${bank.id}", more: 15}, timeout: 2m}
      - {id: hasty, title: Try to promote while orders are written, use: standby.promote, with: {name: /default/orders, force: true, once: true}}
      - {id: consumers, title: "Stop the consumers, one in the middle of a transaction", use: clients.stop_consumers, with: {load: "${load.id}", leave_open: true}, timeout: 2m}
      - {id: backlog, title: Write orders that no group has read, use: load.wait, with: {load: "${load.id}", more: "${params.rate}"}}
      - {id: producer, title: Stop the producer, use: clients.stop_producer, with: {load: "${load.id}"}}
      - {id: orders_promoted, title: Promote the orders, use: standby.promote, with: {name: /default/orders, force: true}, timeout: 2m, otherwise: "`ister admin topics standby orders` says what is lacking"}
      - {id: accounts_promoted, title: "Promote the accounts, once Kafka has aborted the open transaction", use: standby.promote, with: {name: /default/accounts, force: true}, timeout: 2m, otherwise: "`ister admin topics standby accounts` says what is lacking"}
      - {id: compared, title: Compare the offsets of both clusters, use: kafka.compare, with: {topics: "${topics.names}"}}
      - {id: old_orders, title: Read the orders in Kafka, use: load.verify, with: {load: "${load.id}"}}
      - {id: old_accounts, title: Read the accounts in Kafka, use: transactions.verify, with: {id: "${bank.id}"}}
      - {id: switched, title: Start the applications on Ister, use: clients.switch, with: {load: "${load.id}"}}
      - {id: retired, title: End Kafka, use: kafka.stop}
      - {id: resumed, title: Let transactions commit and abort in Ister, use: transactions.wait, with: {id: "${bank.id}", more: 25}, timeout: 2m}
      - {id: written, title: Write more orders, use: load.wait, with: {load: "${load.id}", more: "${params.rate}"}}
      - {id: stopped, title: Stop writing, use: load.stop, with: {load: "${load.id}"}}
      - {id: read, title: Wait until the groups have read everything, use: groups.wait, with: {load: "${load.id}"}, otherwise: "`ister admin groups lag` shows what is not read"}
      - {id: booked, title: Wait until every order is booked, use: transactions.wait, with: {id: "${bank.id}"}}
      - {id: all_orders, title: "Read the orders in Ister, and judge the history of both clusters", use: load.verify, with: {load: "${load.id}"}}
      - {id: all_accounts, title: The same for the accounts, use: transactions.verify, with: {id: "${bank.id}"}}
    guards:
      - {id: in_kafka, title: orders were written to Kafka, metric: old_orders.acked, op: ">=", value: "${params.rate * 5}"}
      - {id: in_ister, title: orders were written to Ister, metric: all_orders.acked - old_orders.acked, op: ">=", value: "${params.rate}"}
      - {id: aborted_there, title: transactions were aborted in Kafka, metric: old_accounts.aborted, op: ">=", value: 2}
      - {id: lagging, title: committed offsets were before the end of their partition, metric: compared.lagging, op: ">=", value: "${params.partitions}"}
    criteria:
      - {id: refused, title: promotions refused beside a producer, metric: hasty.refusals, op: "==", value: 1}
      - {id: offsets, title: ends of partitions and committed offsets that differ, metric: compared.differences, op: "==", value: 0, detail: "${compared.positions} committed offsets ${compared.first}"}
      - {id: lost, title: acknowledged orders or committed entries lost, metric: all_orders.acked_missing + all_accounts.committed_lost, op: "==", value: 0, detail: "${old_orders.acked} of ${all_orders.acked} orders were written to Kafka"}
      - {id: doubled, title: orders twice in the log or at another offset, metric: all_orders.duplicates + all_orders.offset_errors, op: "==", value: 0}
      - {id: order, title: breaks of order, metric: all_orders.order_breaks, op: "==", value: 0}
      - {id: groups, title: "orders skipped or read again after their commit, and commits that went back", metric: all_orders.delivery_errors + read.commits_back, op: "==", value: 0, detail: "${read.first_back}"}
      - {id: once, title: orders that were booked twice or never, metric: all_accounts.processed_twice + all_accounts.never_processed, op: "==", value: 0, detail: "${old_accounts.transactions} of ${all_accounts.transactions} transactions were committed in Kafka"}
      - {id: aborted, title: aborted entries that are visible, metric: all_accounts.aborted_visible, op: "==", value: 0, detail: "${all_accounts.aborted} transactions were aborted"}
      - {id: all, title: violations of any kind, metric: old_orders.violations + old_accounts.violations + all_orders.violations + all_accounts.violations, op: "==", value: 0, detail: "${all_orders.first_violation} ${all_accounts.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, use: capture.state}
