package conformance;

import conformance.Protocol.Answer;
import conformance.Protocol.Lacks;
import conformance.Protocol.Request;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/** The admin operations. They share one client, which so has to outlive the brokers it knew. */
record Administration(Admin admin) {
  void carryOut(Request request, Answer answer)
      throws Lacks, InterruptedException, ExecutionException {
    if ("list_groups".equals(request.operation())) {
      answer.names = groups();
    } else {
      change(request).get();
    }
  }

  private KafkaFuture<Void> change(Request request) throws Lacks {
    String topic = request.topic();
    return switch (request.operation()) {
      case "create_topic" -> {
        var created = new NewTopic(topic, Optional.of(request.partitions()), Optional.empty());
        yield admin.createTopics(List.of(created)).all();
      }
      case "add_partitions" ->
          admin
              .createPartitions(Map.of(topic, NewPartitions.increaseTo(request.partitions())))
              .all();
      case "delete_topic" -> admin.deleteTopics(List.of(topic)).all();
      case "delete_records" -> {
        var partition = new TopicPartition(topic, request.partition());
        yield admin
            .deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(request.to())))
            .all();
      }
      case "delete_group" -> admin.deleteConsumerGroups(List.of(request.group())).all();
      case "configure" -> set(ConfigResource.Type.TOPIC, topic, request.name(), request.value());
      case "configure_group" -> {
        Clients.requireNewProtocols("settings of groups");
        yield set(ConfigResource.Type.GROUP, request.group(), request.name(), request.value());
      }
      default -> throw new Lacks(request.operation().replace('_', ' '));
    };
  }

  KafkaFuture<Void> set(ConfigResource.Type type, String resource, String name, String value) {
    var change = new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
    return admin
        .incrementalAlterConfigs(Map.of(new ConfigResource(type, resource), List.of(change)))
        .all();
  }

  @SuppressWarnings("removal") // Java 2.8 has no other call.
  private List<String> groups() throws InterruptedException, ExecutionException {
    return admin.listConsumerGroups().all().get().stream().map(g -> g.groupId()).toList();
  }

  void awaitAbort(String id) throws InterruptedException, ExecutionException {
    while (admin.describeTransactions(List.of(id)).description(id).get().state()
        != TransactionState.COMPLETE_ABORT) {
      Thread.sleep(Clients.POLL.toMillis());
    }
  }
}
