# yaml-language-server: $schema=../schema/scenario.v1.json
# Closes a cluster, and has everybody try everything.
apiVersion: scenario/v1
id: security-access
title: Only those who may, and nobody is locked out
description: >-
  Three brokers. Authorization is switched on, which is refused as long as nobody could undo it. Then an admin, an operator, a
  writer, a reader and somebody who has not logged in each try everything, by the admin API and as Kafka clients. Logins
  that are wrong or have ended are refused, and so are certificates that do not count. A password and the brokers' certificates
  are changed while clients write.
risk: destructive
setups: [process]
deadline: 5m
cluster: {brokers: 3, tls: true}

params:
  records: {type: int, default: 200, min: 2, max: 100000, doc: "records that are written before, while and after a password changes, and after the certificates do"}

setup:
  - {id: cluster, title: Start 3 brokers, cluster.start: {}, otherwise: "all three must be up: see their logs"}
  # The roles write to the first topic. The second holds only what the runner has written, so all of it is judged.
  - {id: topic, title: Create two topics, topic.create: {name: /default/secrets-, count: 2}}
  - {id: written, title: Write to one while everybody may, message.produce: {stream: before, topics: ["${topic.kafka_names[1]}"], count: 10}}
  - {id: closed, title: Switch authorization on, access.close: {}, otherwise: "`ister admin access enable` says what is missing"}

aspects:
  - id: rights
    title: Everybody tries everything
    steps:
      - {id: tried, title: Each role tries everything, access.try: {logins: "${closed.logins}", topic: "${topic.kafka_names[0]}"}, otherwise: "`ister admin access explain` names the rule that decides"}
    guards:
      - {id: allowed, title: things that were allowed, that: tried.allowed >= 15}
      - {id: refused, title: things that were refused, that: tried.refused >= 15}
    criteria:
      - {id: early, title: attempts to lock oneself out that were refused, that: closed.too_early == 2}
      - {id: rights, title: things that ended otherwise than the roles say, that: tried.attempts - tried.allowed - tried.refused == 0, detail: "${tried.first}"}
      - {id: first, title: the first that was wrong, that: tried.first == "none"}

  - id: misuse
    title: Logins that are wrong or have ended
    steps:
      - {id: misused, title: "Try them, and to remove the last admin", access.misuse: {logins: "${closed.logins}"}}
    criteria:
      - {id: refused, title: refused with the right reason, that: misused.refused == misused.attempts, detail: "${misused.first}"}

  - id: intruders
    title: Certificates and tokens that do not count
    steps:
      - {id: intruded, title: "Show them to the ports of nodes and of clients", access.intrude: {logins: "${closed.logins}"}}
    criteria:
      - {id: refused, title: ended as they must, that: intruded.refused == intruded.attempts, detail: "${intruded.first}"}

  - id: password
    title: A password changes while its user writes
    steps:
      - {id: changed, title: Change it under load, access.password: {logins: "${closed.logins}", topic: "${topic.kafka_names[0]}", count: "${params.records}"}}
    criteria:
      - {id: written, title: records written, that: changed.written == params.records * 3}
      - {id: failed, title: records that failed, that: changed.failed == 0}
      - {id: new, title: the new password is taken, that: changed.new_taken == true}
      - {id: old, title: the old one is refused, that: changed.old_refused == true}

  - id: certificates
    title: The brokers get other certificates while a client writes
    steps:
      - {id: renewed, title: Have another CA sign for them, access.renew: {logins: "${closed.logins}", topic: "${topic.kafka_names[0]}", count: "${params.records}"}}
    criteria:
      - {id: renewed, title: brokers with a new certificate, that: renewed.renewed == cluster.count}
      - {id: failed, title: records that failed, that: renewed.failed == 0, detail: "${renewed.written} were written"}
      - {id: new, title: new clients trust the new certificates, that: renewed.new_taken == true}

always:
  - {id: opened, title: Switch authorization off, access.open: {logins: "${closed.logins}"}}
