# yaml-language-server: $schema=../schema/scenario.v1.json
# Adds and removes a broker with little and with much data in a remote store, and while that store is away.
#
# Adding is timed from the start of the new broker's process until the rebalance that gives it its share has ended.
# Removing is timed from the request until the broker is out of the cluster and its process has ended.
#
# The sizes are compared by the means of three rounds. Single joins with the same data can differ by over a second, since
# the copy is as fast as the processors are just then.
apiVersion: scenario/v1
id: elastic-scaling
title: Add and remove a broker in seconds, however much data is retained
description: >-
  Three brokers keep their topics in a remote store, under idempotent and transactional load. A fourth broker joins and
  leaves with little data retained, with much, and while the store is away. The filled topic has default settings, and the
  broker starts without a wait for uploads. It copies only what is not uploaded, so each takes about the
  same time. Then every record is read from offset 0.
risk: destructive
setups: [process]
deadline: 60m
cluster: {brokers: 3}

params:
  store: {type: string, default: directory, enum: [directory, s3], doc: "a directory, or an S3 server that the run starts on loopback"}
  small_mb: {type: int, default: 200, min: 10, max: 100000, doc: "megabytes retained at first"}
  large_mb: {type: int, default: 800, min: 10, max: 100000, doc: "megabytes retained later; at least 5 more than small_mb"}
  fill_mb_per_s: {type: int, default: 50, min: 1, max: 10000, doc: "how fast they are written at most; the store has to keep up"}
  copied_mb: {type: int, default: 256, min: 1, doc: "bound on what is copied to add or to remove a broker: the tails of four brokers"}
  outage_s: {type: int, default: 1, min: 1, max: 600, doc: "seconds that the store is away at least; --aspect large --aspect read has no outage"}
  partitions: {type: int, default: 100, min: 4, max: 10000, doc: "partitions of the topic that is filled"}
  rate: {type: int, default: 200, min: 50, max: 2000, doc: "records of 100 bytes per second on that topic"}
  time_max: {type: float, default: 5000, doc: "bound on adding and on removing a broker, ms"}
  difference_max: {type: float, default: 1000, doc: "bound on the difference between the mean times of the two sizes, ms; 20 % of time_max"}
  gap_max: {type: float, default: 2000, doc: "bound on the longest produce gap, ms"}

setup:
  - {id: store, title: Start the remote store, store.start: {kind: "${params.store}"}, timeout: 5m}
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  - {id: orders, title: Create the topic that is filled, topic.create: {name: /default/orders, partitions: "${params.partitions}", tiered: true}}
  # These two close their segments after a second, so that a short run has records which are only in the store.
  - id: transfers
    title: Create the topic of transfers
    topic.create: {name: /default/transfers, partitions: 4, tiered: true, segment_ms: 1000, local_retention_ms: 3000}
  - {id: accounts, title: Create the topic of accounts, topic.create: {name: /default/accounts, partitions: 4, tiered: true, segment_ms: 1000, local_retention_ms: 1}}
  - id: load
    title: Start writing orders
    load.start: {id: orders, topics: "${orders.kafka_names}", rate: "${params.rate}", keys: "${params.partitions * 20}", consume: false}
  - {id: source, title: Start writing transfers, load.start: {id: transfers, topics: "${transfers.kafka_names}", rate: 40, keys: 40}}
  - id: bank
    title: Have a group make them in transactions, of which some are aborted
    transactions.start: {id: accounts, load: "${source.id}", into: "${accounts.kafka_name}", processors: 1}

aspects:
  - id: small
    title: A broker joins and leaves with little data retained
    steps:
      - {id: fill_small, title: Write the small size, load.fill: {load: "${load.id}", mb: "${params.small_mb}", mb_per_s: "${params.fill_mb_per_s}"}, timeout: 20m}
      - {id: cold_small, title: See how much is uploaded so far, store.status: {topics: "${orders.kafka_names}"}}
      - {id: warm, title: See transactions commit, transactions.wait: {id: "${bank.id}", more: 1}}
      - {id: before_small, title: Count the bytes copied so far, replicas.copied: {}}
      - {id: add_small, title: Start a broker and wait until it carries its share, broker.join: {share: true}}
      - {id: share_small, title: See which replicas it has, store.status: {topics: "${orders.kafka_names}"}}
      - {id: leaders_small, title: See what it leads, brokers.balance: {}}
      - {id: between_small, title: Count what it copied, replicas.copied: {}}
      - {id: remove_small, title: Decommission it and wait until it is gone, cluster.decommission: {brokers: "${add_small.names}"}}
      - {id: after_small, title: Count what the others copied, replicas.copied: {}}
      - {id: add_small_2, title: Add a broker a second time, broker.join: {share: true}, expect: share_ms < params.time_max}
      - {id: remove_small_2, title: Decommission it, cluster.decommission: {brokers: "${add_small_2.names}"}, expect: took_ms < params.time_max}
      - {id: add_small_3, title: Add a broker a third time, broker.join: {share: true}, expect: share_ms < params.time_max}
      - {id: remove_small_3, title: Decommission it, cluster.decommission: {brokers: "${add_small_3.names}"}, expect: took_ms < params.time_max}
      - {id: adding_small, title: Look at the load from the first join to the last, load.during: {load: "${load.id}", gaps_from: add_small, step: add_small_3, settle: 0s}}
      - {id: removing_small, title: Look at the load from the first removal to the last, load.during: {load: "${load.id}", gaps_from: remove_small, step: remove_small_3, settle: 0s}}
    guards:
      - {id: share, title: replicas of the filled topic on the broker with the fewest, that: share_small.min_replicas >= params.partitions / 2}
      - {id: leads, title: leaders of the broker with the fewest, that: leaders_small.min_leaders >= leaders_small.leaders / 5, detail: "${leaders_small.vector}"}
      - {id: tails, title: "bytes copied while it joined: only tails and new records", that: between_small.bytes - before_small.bytes < params.copied_mb * 1000000, detail: "the store had ${cold_small.stored_bytes} bytes before"}
      - {id: tails_back, title: bytes copied while it left, that: after_small.bytes - between_small.bytes < params.copied_mb * 1000000}
      - {id: share_later, title: fewest replicas that a broker of the later rounds had, that: "min(remove_small_2.replicas, remove_small_3.replicas) >= params.partitions / 2"}
    criteria:
      - {id: add, title: "from the start of its process until it carries its share, ms", that: add_small.share_ms < params.time_max, detail: "it served after ${add_small.took_ms} ms"}
      - {id: remove, title: "from the decommission until it is removed and its process has ended, ms", that: remove_small.took_ms < params.time_max, detail: "${remove_small.replicas} replicas"}
      - {id: gap_add, title: "longest produce gap while it joined, ms", that: adding_small.produce_gap_ms < params.gap_max}
      - {id: gap_remove, title: "longest produce gap while it left, ms", that: removing_small.produce_gap_ms < params.gap_max}

  - id: large
    title: It takes the same time with much data retained
    needs: [small]
    steps:
      # Brokers begin a copy slowly, unless one has ended in the last five seconds. This step takes that long, so that
      # both joins begin alike.
      - id: fill_large
        title: Write up to the large size
        load.fill:
          load: "${load.id}"
          mb: "${params.large_mb}"
          mb_per_s: "${max(1, min(params.fill_mb_per_s, (params.large_mb - params.small_mb) / 5))}"
        timeout: 20m
      - {id: cold_large, title: See how much is uploaded so far, store.status: {topics: "${orders.kafka_names}"}}
      - {id: before_large, title: Count the bytes copied so far, replicas.copied: {}}
      - {id: add_large, title: Start a broker and wait until it carries its share, broker.join: {share: true}}
      - {id: share_large, title: See which replicas it has, store.status: {topics: "${orders.kafka_names}"}}
      - {id: leaders_large, title: See what it leads, brokers.balance: {}}
      - {id: between_large, title: Count what it copied, replicas.copied: {}}
      - {id: remove_large, title: Decommission it and wait until it is gone, cluster.decommission: {brokers: "${add_large.names}"}}
      - {id: after_large, title: Count what the others copied, replicas.copied: {}}
      - {id: add_large_2, title: Add a broker a second time, broker.join: {share: true}, expect: share_ms < params.time_max}
      - {id: remove_large_2, title: Decommission it, cluster.decommission: {brokers: "${add_large_2.names}"}, expect: took_ms < params.time_max}
      - {id: add_large_3, title: Add a broker a third time, broker.join: {share: true}, expect: share_ms < params.time_max}
      - {id: remove_large_3, title: Decommission it, cluster.decommission: {brokers: "${add_large_3.names}"}, expect: took_ms < params.time_max}
      - {id: adding_large, title: Look at the load from the first join to the last, load.during: {load: "${load.id}", gaps_from: add_large, step: add_large_3, settle: 0s}}
      - {id: removing_large, title: Look at the load from the first removal to the last, load.during: {load: "${load.id}", gaps_from: remove_large, step: remove_large_3, settle: 0s}}
      - {id: stored, title: Ask how much the store has, store.status: {topics: "${orders.kafka_names}"}, until: {that: "stored_bytes >= (params.large_mb - params.copied_mb) * 1000000", within: 30s}}
    guards:
      - {id: stored, title: megabytes in the store, that: stored.stored_bytes / 1000000 >= params.large_mb - params.copied_mb}
      - {id: share, title: replicas of the filled topic on the broker with the fewest, that: share_large.min_replicas >= params.partitions / 2}
      - {id: leads, title: leaders of the broker with the fewest, that: leaders_large.min_leaders >= leaders_large.leaders / 5, detail: "${leaders_large.vector}"}
      - {id: tails, title: "bytes copied while it joined: only tails and new records", that: between_large.bytes - before_large.bytes < params.copied_mb * 1000000, detail: "the store had ${cold_large.stored_bytes} bytes before"}
      - {id: tails_back, title: bytes copied while it left, that: after_large.bytes - between_large.bytes < params.copied_mb * 1000000}
      - {id: share_later, title: fewest replicas that a broker of the later rounds had, that: "min(remove_large_2.replicas, remove_large_3.replicas) >= params.partitions / 2"}
    criteria:
      - {id: add, title: "from the start of its process until it carries its share, ms", that: add_large.share_ms < params.time_max, detail: "it served after ${add_large.took_ms} ms"}
      - {id: remove, title: "from the decommission until it is removed and its process has ended, ms", that: remove_large.took_ms < params.time_max, detail: "${remove_large.replicas} replicas"}
      - id: add_slower
        title: "adding: longer than with the small size, ms"
        that: >-
          (add_large.share_ms + add_large_2.share_ms + add_large_3.share_ms) / 3
          - (add_small.share_ms + add_small_2.share_ms + add_small_3.share_ms) / 3 < params.difference_max
        timed: true
      - id: add_faster
        title: "adding: shorter, ms"
        that: >-
          (add_small.share_ms + add_small_2.share_ms + add_small_3.share_ms) / 3
          - (add_large.share_ms + add_large_2.share_ms + add_large_3.share_ms) / 3 < params.difference_max
        timed: true
      - id: remove_slower
        title: "removing: longer than with the small size, ms"
        that: >-
          (remove_large.took_ms + remove_large_2.took_ms + remove_large_3.took_ms) / 3
          - (remove_small.took_ms + remove_small_2.took_ms + remove_small_3.took_ms) / 3 < params.difference_max
        timed: true
      - id: remove_faster
        title: "removing: shorter, ms"
        that: >-
          (remove_small.took_ms + remove_small_2.took_ms + remove_small_3.took_ms) / 3
          - (remove_large.took_ms + remove_large_2.took_ms + remove_large_3.took_ms) / 3 < params.difference_max
        timed: true
      - {id: gap_add, title: "longest produce gap while it joined, ms", that: adding_large.produce_gap_ms < params.gap_max}
      - {id: gap_remove, title: "longest produce gap while it left, ms", that: removing_large.produce_gap_ms < params.gap_max}

  - id: outage
    title: Writing and scaling go on while the store is away
    needs: [large]
    steps:
      - {id: away, title: Take the store away, store.stop: {}}
      - id: reader
        title: Read the transfers from offset 0 with a consumer, which has to wait for the store
        load.verify: {load: "${source.id}"}
        timeout: 15m
        meanwhile:
          - {id: add_away, title: Start a broker and wait until it carries its share, broker.join: {share: true}}
          - {id: share_away, title: See which replicas it has, store.status: {topics: "${orders.kafka_names}"}}
          - {id: refused, title: Fetch the oldest records, store.read: {topics: ["${orders.kafka_name}", "${transfers.kafka_name}"]}}
          - {id: writing, title: Write on for the time of the outage, load.wait: {load: "${load.id}", more: "${params.outage_s * params.rate}"}, timeout: 12m}
          # It leaves last, when there is most to copy.
          - {id: remove_away, title: Decommission it and wait until it is gone, cluster.decommission: {brokers: "${add_away.names}"}}
          - {id: behind, title: See what waits for its upload, store.status: {topics: "${transfers.kafka_names}"}}
          - {id: back, title: Bring the store back, store.start: {}}
      - {id: caught_up, title: Wait until the uploads have caught up, store.wait: {topics: ["${transfers.kafka_name}", "${accounts.kafka_name}"]}}
      - {id: served, title: Fetch the oldest records again, store.read: {topics: ["${orders.kafka_name}", "${transfers.kafka_name}"]}, until: {that: retriable == 0, within: 20s}}
      - {id: writes, title: Look at the load during the outage, load.during: {load: "${load.id}", step: away, settle: 0s}}
      - {id: commits, title: Look at the transactions during the outage, load.during: {load: "${bank.id}", step: away, settle: 0s}}
    guards:
      - {id: lasted, title: "the store was away, ms", that: back.away_ms >= params.outage_s * 1000}
      - {id: pending, title: transfers that waited for their upload, that: behind.pending >= params.outage_s * 40}
      - {id: refused, title: partitions that answered a cold read with a retriable error, that: refused.retriable >= 4, detail: the transfers have 4}
      - {id: share, title: replicas of the filled topic on the broker with the fewest, that: share_away.min_replicas >= params.partitions / 2}
    criteria:
      - {id: add, title: "from the start of its process until it carries its share, ms", that: add_away.share_ms < params.time_max}
      - {id: remove, title: "from the decommission until it is removed and its process has ended, ms", that: remove_away.took_ms < params.time_max}
      - {id: errors, title: writes that failed, that: writes.errors == 0, detail: "${writes.acked} acknowledged"}
      - {id: gap, title: "longest produce gap while the store was away, ms", that: writes.produce_gap_ms < params.gap_max}
      - {id: gap_commit, title: "longest time without a commit meanwhile, ms", that: commits.produce_gap_ms < params.time_max}
      - {id: wrong, title: cold reads with a gap or an error that is not retriable, that: refused.wrong + served.wrong == 0, detail: "${refused.first_wrong}${served.first_wrong}"}
      - {id: reader, title: violations that the waiting consumer saw, that: reader.violations == 0, detail: "${reader.offsets} ${reader.first_violation}"}
      - {id: caught_up, title: "until the uploads had caught up, ms", that: caught_up.took_ms < params.time_max * 2, detail: "${caught_up.pending} records"}

  - id: read
    title: Every record is read from offset 0
    needs: [large]
    steps:
      - {id: stop, title: Stop writing orders, load.stop: {load: "${load.id}"}}
      - {id: stop_source, title: Stop writing transfers, load.stop: {load: "${source.id}"}}
      - {id: made, title: Wait until all of them are made, transactions.wait: {id: "${bank.id}"}}
      - id: cold_accounts
        title: See that most accounts are only in the store
        store.status: {topics: "${accounts.kafka_names}"}
        until: {that: only_in_store * 2 - offsets > 0, within: 20s}
      - {id: verify_accounts, title: "Read the committed accounts, add them up and judge their history", transactions.verify: {id: "${bank.id}"}}
      - {id: verify_source, title: Read the transfers and judge their history, load.verify: {load: "${source.id}"}}
      - id: verify
        title: Read the orders and judge their history
        load.verify: {load: "${load.id}"}
        timeout: 20m
        otherwise: "keep the run's directory: a loss is a fault of the broker"
      - {id: starts, title: See where the partitions begin, store.status: {topics: ["${orders.kafka_name}", "${transfers.kafka_name}", "${accounts.kafka_name}"]}}
    guards:
      - {id: filled, title: "records read, the large ones included", that: verify.in_log > params.large_mb * 5}
      - {id: some, title: transactions were aborted, that: verify_accounts.aborted >= 1, detail: "${verify_accounts.transactions} were committed"}
    criteria:
      - {id: from_zero, title: sum of the earliest offsets, that: starts.earliest == 0}
      - {id: lost, title: acknowledged records lost, that: verify.acked_missing + verify_source.acked_missing + verify_accounts.committed_lost == 0, detail: "${verify.offsets}"}
      - {id: aborted, title: aborted entries that a reader of committed records saw, that: verify_accounts.aborted_visible == 0}
      - {id: once, title: transfers that were made twice or never, that: verify_accounts.processed_twice + verify_accounts.never_processed == 0}
      - {id: all, title: violations of any kind, that: verify.violations + verify_source.violations + verify_accounts.violations == 0, detail: "${verify.first_violation}${verify_source.first_violation}${verify_accounts.first_violation}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}
