#include <fmt/format.h>

#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/admin/group_reset.hpp"
#include "admin/cli/cluster/stop_check.hpp"
#include "admin/cli/log/log_replay.hpp"
#include "admin/cli/log/log_strays.hpp"
#include "admin/cli/parser/completion.hpp"
#include "admin/cli/parser/tree.hpp"
#include "admin/cli/services/console_command.hpp"
#include "admin/cli/services/serve_command.hpp"
#include "admin/cli/sql/sql_command.hpp"
#include "admin/cli/text/units.hpp"

namespace moldau::cli {

void tree::add_commands() {
  app_.get_option("--timeout")->transform(to_milliseconds_text);
  add_up();
  add_start();
  add_demo();
  const auto console = std::make_shared<console_arguments>();
  add_console_options(
      add(app_, "console",
          "Serve a web console for any cluster: its pipeline, topics, groups, schemas, users and connectors",
          [this, console] { return run_console(context_, *console); }),
      *console);
  add_profile();
  add_topic();
  add_produce();
  add_consume();
  const auto query = std::make_shared<sql_arguments>();
  CLI::App& sql = add(app_, "sql", "Query topics with SQL", [this, query] { return run_sql(context_, *query); });
  add_sql_options(sql, *query);
  add_registry_option(sql);
  const auto served = std::make_shared<serve_arguments>();
  CLI::App& serve = add(app_, "serve", "Serve views and topics to applications, over HTTP and PostgreSQL's protocol",
                        [this, served] { return run_serve(context_, *served); });
  add_serve_options(serve, *served);
  add_registry_option(serve);
  add_group();
  add_transaction();
  add_schema();
  add_config();
  add_cluster();
  add_cluster_generate(*app_.get_subcommand("cluster"));
  add_acl();
  add_quota();
  add_user();
  add_manifests();
  add_log();
  add_debug();
  add_perf();
  add_mirror();
  add_backup();
  add_streams();
  add_connect();
  add_completion();
  add_manual();
}

void tree::add_topic() {
  CLI::App& topic = add_folder("topic", "List, create, describe, alter and delete topics");
  CLI::App& list = add(topic, "list", "Names of all topics", [this] { return topic_list(context_, topic_); });
  list.add_flag("--internal", topic_.internal, "Internal topics too");
  list.add_option("--sort", topic_.order, "The order; size adds each topic's size, and puts the largest first")
      ->check(CLI::IsMember({"name", "size"}));

  CLI::App& create = add(topic, "create", "Create topics", [this] { return topic_create(context_, topic_); });
  create.add_option("name", topic_.names, "Topics")->required();
  create.add_option("-p,--partitions", topic_.partitions,
                    "Number of partitions; by default the broker's num.partitions");
  create.add_option("-r,--replication-factor", topic_.replication_factor, "Replicas of each partition");
  repeated(create.add_option("-c,--config", topic_.configs, "A topic property, name=value"));
  create.add_flag("--if-not-exists", topic_.if_missing, "Succeed if the topic exists already");
  create.add_flag("--dry-run", topic_.validate_only, "Only validate the request");

  CLI::App& remove =
      add(topic, "delete", "Delete topics and their records", [this] { return topic_delete(context_, topic_); });
  remove.add_option("name", topic_.names, "Topics")->required();
  remove.add_flag("--if-exists", topic_.if_exists, "Succeed if the topic doesn't exist");
  remove.add_flag("--internal", topic_.internal, "Internal topics too");

  CLI::App& describe = add(topic, "describe", "Partitions, leaders, replicas, sizes and properties",
                           [this] { return topic_describe(context_, topic_); });
  describe.add_option("name", topic_.names, "Topics; by default all");
  describe.add_flag("--internal", topic_.internal, "Internal topics too");

  CLI::App& alter =
      add(topic, "alter", "Add partitions, change properties", [this] { return topic_alter(context_, topic_); });
  alter.add_option("name", topic_.names, "Topics")->required();
  alter.add_option("-p,--partitions", topic_.partitions, "The new number of partitions");
  repeated(alter.add_option("-c,--config", topic_.configs, "A topic property, name=value"));
  repeated(alter.add_option("--delete-config", topic_.removed_configs, "A property to reset to its default"));
  alter.add_flag("--dry-run", topic_.validate_only, "Only validate the request");

  CLI::App& records = add(topic, "delete-records", "Delete a topic's oldest records",
                          [this] { return topic_delete_records(context_, records_topic_, records_before_); });
  records.add_option("name", records_topic_, "Topic")->required();
  records.add_option("before", records_before_, "partition:offset of the first to keep, or partition:end")->required();
}

void tree::add_group() {
  CLI::App& group = add_folder("group", "Consumer and share groups: members, lag, offsets");
  add(group, "list", "Names, states and lag of all groups", [this] { return group_list(context_); });

  CLI::App& describe = add(group, "describe", "Committed offsets, lag and members of groups",
                           [this] { return group_describe(context_, group_); });
  describe.add_option("name", group_.names, "Groups")->required();
  describe.add_flag("--members", group_.members, "List members instead of partitions");

  CLI::App& remove =
      add(group, "delete", "Delete groups that have no members", [this] { return group_delete(context_, group_); });
  remove.add_option("name", group_.names, "Groups")->required();

  const auto streams = std::make_shared<streams_group_arguments>();
  CLI::App& reset = add(group, "reset", "Reset a group's offsets; without --execute, only show the changes",
                        [this, streams] { return group_reset(context_, group_, *streams); });
  reset.add_option("name", group_.names, "Group")->required()->expected(1);
  reset
      .add_option("--to", group_.to,
                  "earliest, latest, an offset, +n, -n, or @time (ISO 8601, UTC by default, or milliseconds)")
      ->required();
  repeated(reset.add_option("-t,--topic", group_.topics,
                            "topic, or topic:partition[,partition]; by default all that have a committed offset"));
  reset.add_flag("--share", group_.share, "If the group doesn't exist yet, create it as a share group");
  reset.add_option("--stream-time", streams->stream_time,
                   "Set a Streams application's time back to this one, after a timestamp from the future");
  reset.add_flag("--accept-state-loss", streams->accepts_state_loss,
                 "Let a Streams application go on although its changelogs have lost rows");
  reset.add_flag("--execute", group_.execute, "Apply the changes");

  CLI::App& offsets = add(group, "delete-offsets", "Delete a group's offsets of some topics",
                          [this] { return group_delete_offsets(context_, group_); });
  offsets.add_option("name", group_.names, "Group")->required()->expected(1);
  repeated(offsets.add_option("-t,--topic", group_.topics,
                              "topic, or topic:partition[,partition]; for a share group only whole topics"))
      ->required();

  CLI::App& jobs = add(group, "jobs", "A share group's jobs that are locked, delayed or await their dead letter",
                       [this] { return group_jobs(context_, group_); });
  jobs.add_option("name", group_.names, "Share group")->required()->expected(1);

  CLI::App& redrive = add(group, "redrive",
                          "Send a share group's dead letters back to their queues; without --execute, only count them",
                          [this] { return group_redrive(context_, group_); });
  redrive.add_option("name", group_.names, "Share group")->required()->expected(1);
  redrive.add_option("--from", group_.dead_letter_topic, "The topic with the dead letters; by default the group's");
  redrive.add_option("-c,--count", group_.count, "Stop after this many dead letters")->check(CLI::PositiveNumber);
  redrive.add_option("--letter", group_.letters, "Only these dead letters: partition:offset or partition:first-last")
      ->allow_extra_args(false);
  redrive.add_option("--since", group_.since,
                     "Only the dead letters from this time on (ISO 8601, UTC by default, or milliseconds)");
  redrive.add_option("--until", group_.until, "Only the dead letters before this time");
  CLI::Option* const again = redrive.add_flag("--again", group_.again, "Include those that were sent or discarded");
  redrive.add_flag("--discard", group_.discard, "Give them up instead of sending them")->excludes(again);
  redrive.add_flag("--execute", group_.execute, "Apply the changes");
}

void tree::add_config() {
  CLI::App& config = add_folder("config", "Properties of topics, brokers and groups");
  const auto of = [this](CLI::App& to) {
    to.add_option("kind", config_.kind, "The entity type: topic, broker, cluster or group")
        ->required()
        ->check(CLI::IsMember({"topic", "broker", "cluster", "group"}));
    return to.add_option("name", config_.name, "The topic, broker id or group; for cluster write -")->required();
  };
  const auto run = [this](int (*body_of)(const context&, const config_arguments&)) {
    return [this, body_of] {
      if (config_.kind == "cluster") config_.name.clear();
      return body_of(context_, config_);
    };
  };
  CLI::App& describe = add(config, "describe", "Values and where they come from", run(&config_describe));
  of(describe)->required(false);
  describe.add_flag("-a,--all", config_.all, "Defaults too");
  describe.add_flag("--docs", config_.docs, "Show the documentation of each property");

  CLI::App& set = add(config, "set", "Change properties", run(&config_set));
  of(set);
  set.add_option("property", config_.values, "name=value");
  repeated(set.add_option("--append", config_.append, "Add to a list, name=value"));
  repeated(set.add_option("--subtract", config_.subtract, "Remove from a list, name=value"));

  CLI::App& remove = add(config, "delete", "Reset properties to their defaults", run(&config_delete));
  of(remove);
  remove.add_option("property", config_.values, "Names")->required();

  CLI::App& show = add(config, "show", "Check a server.properties and print the resulting configuration",
                       [this] { return config_show(context_, config_); });
  show.add_option("file", config_.file, "A server.properties; by default the configuration of 'moldau start'");
  show.add_flag("-a,--all", config_.all, "Defaults too");
  repeated(show.add_option("--override", config_.overrides, "Override a property of the file, name=value"));
}

void tree::add_cluster() {
  CLI::App& cluster =
      add_folder("cluster", "Brokers, partition reassignment, controller quorum, features, log directories");
  add(cluster, "describe", "Brokers, the controller, and each node's release",
      [this] { return cluster_describe(context_); });
  add(cluster, "quorum", "The controllers' quorum and its replicas' lag", [this] { return cluster_quorum(context_); });
  add(cluster, "health", "Check quorum, brokers and partitions; exits with 1 if any is unhealthy", [this] {
    return cluster_health(context_, cluster_.is_strict);
  }).add_flag("--strict", cluster_.is_strict, "Exit with 1 for a warning too");
  CLI::App& elect =
      add(cluster, "elect", "Run a preferred leader election", [this] { return cluster_elect(context_, cluster_); });
  elect.add_option("topic", cluster_.topics, "By default all");
  repeated(elect.add_option("-p,--partition", cluster_.partitions, "Only this partition"));
  elect.add_flag("--unclean", cluster_.unclean,
                 "Run an unclean election for offline partitions instead; acknowledged records may be lost");
  add_cluster_moves(cluster);
  const auto of_node = [this, &cluster](const std::string& name, const std::string& what,
                                        int (*body_of)(const context&, const cluster_arguments&)) -> CLI::App& {
    CLI::App& command = add(cluster, name, what, [this, body_of] { return body_of(context_, cluster_); });
    command.add_option("node", cluster_.node, "Its node.id")->required()->check(CLI::NonNegativeNumber);
    return command;
  };
  CLI::App& stop = of_node(
      "may-stop", "Check that the quorum and all writes survive a node's stop; exits with 1 if not", &cluster_may_stop);
  stop.add_option("--wait", cluster_.wait_s, "Wait up to this long until they do: seconds, or a time like 10m")
      ->transform(to_seconds_text)
      ->check(CLI::Range(0, 31'536'000).description(""))
      ->type_name("TIME");
  repeated(
      stop.add_option("--allow", cluster_.allowed_outages,
                      "Accept an outage that waiting can't avoid: of topics with one replica, of topics with no more "
                      "replicas than min.insync.replicas, or of a quorum with fewer than three voters"))
      ->check(CLI::IsMember({outage::single_replica, outage::blocked_writes, outage::quorum}));
  stop.add_flag("--strict", cluster_.is_strict, "Require all other voters, and all replicas of the node's partitions");
  const auto add_broker_choice = [this](CLI::App& to) {
    repeated(to.add_option("--node", cluster_.brokers, "Only this broker; by default all that run"));
  };
  CLI::App& clients = add(cluster, "clients", "Connected clients and their traffic, the busiest writer first",
                          [this] { return cluster_clients(context_, cluster_); });
  add_broker_choice(clients);
  clients.add_flag("--users", cluster_.by_user,
                   "Sum by user, with requests and new producer ids, also of closed connections");
  CLI::App& level = add(cluster, "log-level", "Show the brokers' log level, or change it until their next start",
                        [this] { return cluster_log_level(context_, cluster_); });
  level.add_option("level", cluster_.log_level, "The new level")
      ->check(CLI::IsMember({"error", "warn", "info", "debug", "trace"}, CLI::ignore_case));
  add_broker_choice(level);
  of_node("unregister", "Unregister a broker that was shut down permanently", &cluster_unregister);
  repeated(
      of_node("add-voter", "Add a running controller to the quorum as a voter", &cluster_add_voter)
          .add_option("--listener", cluster_.listeners, "NAME://host:port; by default those that it has registered"));
  of_node("remove-voter", "Remove a voter from the quorum", &cluster_remove_voter);
  add(cluster, "features", "Feature levels", [this] { return cluster_features(context_); });
  CLI::App& update = add(cluster, "update-features", "Change feature levels",
                         [this] { return cluster_update_features(context_, feature_changes_, downgrade_, unsafe_); });
  update.add_option("feature", feature_changes_, "name=level")->required();
  update.add_flag("--downgrade", downgrade_, "Allow a lower level if no metadata is lost");
  update.add_flag("--unsafe", unsafe_, "Allow a lower level even if metadata is lost");
  CLI::App& directories = add(cluster, "log-dirs", "Disk space by broker and directory",
                              [this] { return cluster_log_dirs(context_, brokers_); });
  directories.add_option("broker", brokers_, "Broker ids; by default all");
}

void tree::add_log() {
  CLI::App& log = add_folder("log", "Read or repair a log directory without a broker");
  CLI::App& dump = add(log, "dump", "Batches and records of segments, indexes and metadata snapshots",
                       [this] { return log_dump(context_, log_); });
  dump.add_option("path", log_.paths, "Files or partition folders")->required();
  dump.add_flag("-r,--records", log_.records, "Records too");
  dump.add_option("--decoder", log_.decoder, "How keys and values are shown")
      ->check(CLI::IsMember({"auto", "text", "metadata", "offsets"}))
      ->capture_default_str();
  CLI::App& verify = add(log, "verify", "Check checksums, offsets, and indexes against the log",
                         [this] { return log_verify(context_, log_); });
  verify.add_option("path", log_.paths, "Partition folders, or a whole log directory")->required();
  CLI::App& replay = add(log, "replay", "After a power cut, copy the journal's records into their segments",
                         [this] { return log_replay(context_, log_.paths); });
  replay.add_option("directory", log_.paths, "Log directories of a stopped broker")->required();
  const auto told = std::make_shared<stray_arguments>();
  CLI::App& strays = add(log, "strays", "List or remove the folders that a broker has renamed to -stray",
                         [this, told] { return log_strays(context_, *told); });
  strays.add_option("path", told->paths, "Log directories, or single stray folders")->required();
  CLI::Option* remove = strays.add_flag("--remove", told->remove, "Remove those whose records the cluster has");
  strays.add_flag("--force", told->force, "Remove all, without asking the cluster")->needs(remove);
}

void tree::add_perf() {
  CLI::App& perf = add_folder("perf", "Measure throughput and latency");
  const auto load = [this](CLI::App& to) {
    to.add_option("-t,--topic", perf_.topics, "Topic")->required()->expected(1);
    to.add_option("-n,--records", perf_.records, "Number of records")->check(positive_count());
    to.add_option("--duration", perf_.duration, "Stop after this many seconds")
        ->transform(to_seconds_text)
        ->check(positive());
    to.add_option("--record-size", perf_.record_size, "Bytes of a record's value")
        ->transform(to_bytes_text)
        ->check(CLI::Range(std::size_t{0}, std::size_t{1} << 30U))
        ->capture_default_str();
    to.add_option("-z,--codec", perf_.codec, "Compression codec")
        ->check(CLI::IsMember({"none", "gzip", "snappy", "lz4", "zstd"}));
    to.add_option("--acks", perf_.acks,
                  "Which replicas must have a record before it counts as sent: all, 1 for the leader, 0 for none")
        ->check(CLI::IsMember({"all", "1", "0"}));
    to.add_option("-p,--partitions", perf_.partitions, "Create the topic with this many partitions if it doesn't exist")
        ->check(positive_count());
    to.add_option("-r,--replication-factor", perf_.replication_factor, "Replicas of the topic if it is created");
  };
  CLI::App& produce = add(perf, "produce", "Measure producing: send a number of records, or for a time", [this] {
    if (perf_.throughput && *perf_.throughput < 0) perf_.throughput.reset();
    return perf_produce(context_, perf_);
  });
  load(produce);
  produce
      .add_option("--throughput", perf_.throughput, "Records per second; by default, or with -1, as fast as possible")
      ->check(positive() | CLI::IsMember({"-1"}));
  produce.add_option("--warm-up", perf_.warm_up, "Warm-up records to exclude from the results")->check(count());
  produce.add_option("--payload-file", perf_.payload_file, "Send the lines of this file as values, repeatedly");
  produce.add_option("--payload-delimiter", perf_.payload_delimiter, "The byte that ends a value in that file")
      ->capture_default_str();
  produce.add_option("--keys", perf_.keys, "Number of different keys; by default records have none")->check(count());

  CLI::App& consume = add(perf, "consume", "Measure consuming: read a number of records, for a time, or to the end",
                          [this] { return perf_consume(context_, perf_); });
  repeated(consume.add_option("-t,--topic", perf_.topics, "Topics"))->required();
  consume.add_option("-n,--records", perf_.records, "Number of records")->check(positive_count());
  consume.add_option("--duration", perf_.duration, "Stop after this many seconds")
      ->transform(to_seconds_text)
      ->check(positive());
  consume.add_option("--warm-up", perf_.warm_up, "Warm-up records to exclude from the results")->check(count());
  consume.add_option("-g,--group", perf_.group, "Read as a member of this group");
  consume.add_flag("--from-end", perf_.from_end, "Read only new records");
  consume.add_option("--idle", perf_.idle_ms, "Give up after this many ms without a record")
      ->transform(to_milliseconds_text)
      ->check(positive_count())
      ->capture_default_str();

  CLI::App& latency = add(perf, "latency", "Measure latency: send records at a fixed rate",
                          [this] { return perf_latency(context_, perf_); });
  load(latency);
  latency.add_option("--throughput", perf_.throughput, "Records per second; by default 1000")->check(positive());
  latency
      .add_option("--warm-up", perf_.warm_up,
                  "Warm-up records to exclude from the results; by default those of one second, at most a "
                  "fifth of all")
      ->check(count());
  latency
      .add_option("--to", perf_.to,
                  "What to measure: the time to the acknowledgement, or until a consumer has the record")
      ->check(CLI::IsMember({"ack", "consumer"}))
      ->capture_default_str();
}

void tree::add_completion() {
  CLI::App& completion =
      add(app_, "completion", "Print a shell's completion script; in bash, source <(moldau completion bash) loads it",
          [this] { return print_completion(app_, shell_); });
  completion.add_option("shell", shell_, "bash, zsh or fish")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh", "fish"}));
}

}  // namespace moldau::cli
