# yaml-language-server: $schema=../schema/scenario.v1.json
# Says how a cluster is, tries it with a small topic of its own, and sees that an
# illness is told with its name and remedy.
apiVersion: scenario/v1
id: cluster-health
title: Check the health of a cluster, and that an illness is told
description: >-
  Read-only checks for any cluster: members, controller and voters that all agree on, partitions, balance, disks, clocks,
  versions, metrics, every read of the admin API on every broker. A small topic of its own is written, read and deleted.
  Where brokers may be stopped, one is, and the cluster's health must name it, say what to do, and recover.
risk: destructive
setups: [process, container, compose, kubernetes, attach]
deadline: 3m
cluster: {brokers: 3}

params:
  cv_max: {type: float, default: 0.5, doc: "bound on the coefficient of variation of leaders per broker, where topics are"}
  clocks_max: {type: int, default: 3000, min: 1000, max: 600000, doc: "bound on the difference of clocks, ms; it is read to about a second"}
  disk_min: {type: float, default: 10, doc: "least free part of a broker's room, percent"}
  records: {type: int, default: 50, min: 1, max: 100000, doc: "records of the topic that is tried"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}

aspects:
  - id: checks
    title: Everything that can be read is as it should be
    steps:
      - {id: asked, title: Ask each broker on each port, broker.probe: {}, until: {that: agree == true, within: 10s}, otherwise: "`difference` says which broker and port; read its log"}
      - {id: health, title: Ask for the cluster's health, cluster.health: {}, otherwise: "each finding has a remedy"}
      - {id: reads, title: Put every read to every broker, admin.read: {}, otherwise: "`failed` names broker and question"}
      - {id: told, title: Ask each broker for all topics, metadata.compare: {}, until: {that: agree == true, within: 10s}}
    guards:
      - {id: asked, title: brokers asked, that: asked.count >= 1}
      - {id: checks, title: checks made, that: health.checks >= 10}
      - {id: kinds, title: different reads, that: reads.kinds >= 9}
    criteria:
      - {id: status, title: health of the cluster, that: health.status == "healthy", detail: "${health.first}; ${health.remedy}"}
      - {id: errors, title: findings that count, that: health.errors + health.warnings == 0, timed: true}
      - {id: unknowns, title: facts that could not be read, that: health.unknowns == 0}
      - {id: offline, title: partitions without a leader, that: health.offline == 0, timed: true}
      - {id: behind, title: partitions that are under-replicated, that: health.under_replicated == 0, timed: true}
      - {id: agree, title: "all name one cluster, controller and set of voters", that: asked.agree == true, detail: "${asked.difference}"}
      - {id: kafka, title: brokers that answer Kafka clients, that: asked.kafka == asked.count}
      - {id: metrics, title: brokers whose metrics say that they are ready, that: asked.metrics == asked.count}
      - {id: alive, title: brokers that are alive, that: health.brokers_alive == health.brokers, timed: true}
      - {id: voters, title: voters that are alive, that: health.voters_alive == health.voters, timed: true}
      - {id: disk, title: "room left on the fullest disk, percent", that: health.room_left_percent >= params.disk_min}
      - {id: clocks, title: "clocks apart, ms", that: health.clocks_apart_ms <= params.clocks_max}
      - {id: versions, title: different versions, that: health.version_count == 1}
      - {id: reads, title: reads of the admin API that were answered, that: reads.answered == reads.asked, detail: "slowest ${reads.slowest_ms} ms (${reads.slowest})"}
      - {id: metadata, title: different answers about the topics, that: told.views == 1, detail: "${told.difference}"}

  - id: probe
    title: A small topic of its own can be created, written, read and deleted
    steps:
      - {id: tried, title: Create the topic, topic.create: {name: "/default/health-${run.id}", partitions: 3}}
      - {id: written, title: Write to it, message.produce: {stream: tried, topics: "${tried.kafka_names}", count: "${params.records}"}}
      - {id: read, title: Read it and judge, message.compare: tried}
      - {id: spread, title: Read the balance, brokers.balance: {}}
      - {id: removed, title: Delete the topic, topic.delete: {name: "${tried.name}"}}
    criteria:
      - {id: acked, title: records acknowledged, that: written.acked == params.records, detail: "${written.error}; ${written.took_ms} ms"}
      - {id: in_log, title: records read, that: read.in_log == params.records}
      - {id: all, title: violations of any kind, that: read.violations == 0, detail: "${read.first_violation}"}
      - {id: balance, title: coefficient of variation of leaders, that: spread.cv <= params.cv_max, detail: "${spread.vector}"}
      - {id: deleted, title: topics deleted, that: removed.deleted == 1}

  - id: illness
    title: A broker that ended is named, with what to do, and its return is seen
    steps:
      - {id: spare, title: Create a topic, topic.create: "/default/ill-${run.id}"}
      - {id: before, title: See that the cluster is healthy, cluster.health: {}, until: {that: status == "healthy", within: 20s}}
      - {id: victim, title: Find a broker with a copy, broker.pick: {role: follower, topic: "${spare.name}"}}
      - {id: ended, title: Stop it, broker.stop: "${victim.name}"}
      - {id: ill, title: Wait until health names it, cluster.health: {}, until: {path: named, op: contains, value: "BROKER_FENCED node ${victim.node_id}", within: 20s}, otherwise: "health must say BROKER_FENCED"}
      - {id: behind, title: Wait until health names the topic, cluster.health: {}, until: {path: named, op: contains, value: "PARTITIONS_UNDER_REPLICATED /default/ill-${run.id}", within: 20s}}
      - {id: back, title: Start it again, broker.restart: {broker: "${victim.name}", within: 20s}}
      - {id: well, title: Wait until the cluster is healthy, cluster.health: {}, until: {that: status == "healthy", within: 30s}}
      - {id: tidied, title: Delete the topic, topic.delete: {name: "${spare.name}"}}
    guards:
      - {id: before, title: it was healthy before, that: before.status == "healthy"}
    criteria:
      - {id: status, title: health without it, that: behind.status == "unhealthy"}
      - {id: broker, title: findings name the broker, metric: behind.named, op: contains, value: "BROKER_FENCED node ${victim.node_id}", detail: "${behind.first}"}
      - {id: topic, title: findings name the topic, metric: behind.named, op: contains, value: "PARTITIONS_UNDER_REPLICATED /default/ill-${run.id}"}
      - {id: quorum, title: findings tell that no voter is to spare, metric: behind.codes, op: contains, value: QUORUM_WITHOUT_SPARE}
      - {id: remedy, title: there is a remedy, that: behind.remedy != "none", detail: "${behind.remedy}"}
      - {id: alive, title: brokers that are alive, that: behind.brokers_alive == behind.brokers - 1}
      - {id: offline, title: partitions without a leader, that: behind.offline == 0, timed: true}
      - {id: recovered, title: health after its return, that: well.status == "healthy", detail: "${well.first}"}

on_failure:
  - {id: captured, title: Keep the state of the cluster, capture.state: {}}

always:
  - {id: clean_probe, title: Delete what is left, topic.delete: {name: "/default/health-${run.id}", missing_ok: true}}
  - {id: clean_ill, title: Delete what is left, topic.delete: {name: "/default/ill-${run.id}", missing_ok: true}}
