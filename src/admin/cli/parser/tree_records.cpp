#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "admin/cli/parser/tree.hpp"

namespace moldau::cli {

void tree::add_registry_option(CLI::App& to) {
  to.add_option(
        "--schema-registry", context_.registry_url,
        "The schema registry's address; by default schema.registry.url of --command-config, or http://localhost:8081")
      ->envname("MOLDAU_SCHEMA_REGISTRY");
}

void tree::add_produce() {
  CLI::App& produce_app =
      add(app_, "produce", "Send lines, files or JSON as records", [this] { return produce(context_, produce_); });
  produce_app.add_option("topic", produce_.topic, "Topic")->required();
  produce_app.add_option("file", produce_.files, "Files to read; - is standard input, which is also the default");
  produce_app.add_flag("--whole", produce_.whole_files, "Each file is one record");
  produce_app.add_option("-D,--delimiter", produce_.delimiter, "The byte that ends a record")->capture_default_str();
  CLI::Option* const key_delimiter =
      produce_app.add_option("-K,--key-delimiter", produce_.key_delimiter, "The text between key and value");
  produce_app.add_option("-k,--key", produce_.key, "The key for records without one");
  repeated(produce_app.add_option("-H,--header", produce_.headers, "A header of every record, name=value"));
  produce_app.add_option("-p,--partition", produce_.partition, "The partition; by default chosen by the key")
      ->check(count());
  produce_app.add_option("-z,--compression", produce_.codec, "Compression codec; by default none")
      ->check(CLI::IsMember({"none", "gzip", "snappy", "lz4", "zstd"}));
  produce_app
      .add_option(
          "--acks", produce_.acks,
          "Which replicas must have a record before it counts as sent: all (default), 1 for the leader, 0 for none")
      ->check(CLI::IsMember({"all", "1", "0"}));
  produce_app
      .add_flag("--json", produce_.json,
                "Records are objects with key, value, headers, partition and timestamp: one after the other, or in an "
                "array. Bytes that aren't UTF-8 are {\"base64\": ...}")
      ->excludes(key_delimiter);
  produce_app
      .add_option("--partition-by", produce_.partition_by,
                  "input keeps the partitions that JSON records name, and key ignores them. By default they are kept, "
                  "unless the records' own topic has another number of partitions")
      ->check(CLI::IsMember({"input", "key"}))
      ->needs("--json");
  produce_app.add_flag("--raw", produce_.raw,
                       "Keep the carriage returns of Windows' line ends, and a file's byte-order mark, in the records");
  produce_app.add_flag("-Z,--null", produce_.empty_is_null, "Send empty keys and values as null");
  for (auto [role, to] : {std::pair("key", &produce_.key_schema), std::pair("value", &produce_.value_schema)}) {
    CLI::Option* const source = produce_app.add_option(
        fmt::format("--{}-schema", role), to->source,
        fmt::format(
            "Each {0} is JSON, to be encoded by this schema: a .avsc, .proto or .json file, which is registered "
            "under TOPIC-{0}; latest, for that subject's latest version; or a schema's id",
            role));
    produce_app
        .add_option(fmt::format("--{}-message", role), to->message,
                    "The message of a Protobuf schema; by default its first")
        ->needs(source);
  }
  add_registry_option(produce_app);
}

void tree::add_consume() {
  CLI::App& consume_app = add(app_, "consume", "Print records", [this] { return consume(context_, consume_); });
  consume_app.add_option("topic", consume_.topics, "Topics")->required();
  CLI::Option* const group = consume_app.add_option(
      "-g,--group", consume_.group, "Read as a member of this group and commit the records that were printed");
  consume_app
      .add_flag("--share", consume_.share,
                "The group is a share group: read the topics as a queue, and accept the records that were printed")
      ->needs(group);
  repeated(consume_app.add_option("-p,--partition", consume_.partitions, "Only these partitions"))->check(count());
  consume_app.add_option(
      "-o,--offset", consume_.from,
      "Where to start: beginning (default), end, an offset, -n for the last n records of each partition, or @time "
      "(ISO 8601, UTC by default, or milliseconds). "
      "With --group: beginning or end, used only if the group has no committed offset");
  consume_app
      .add_option("--since", consume_.since,
                  "Only records from this time on: an age such as 90s, 10m, 1h or 7d, or a time as for --offset")
      ->excludes(group)
      ->excludes("--offset");
  consume_app
      .add_option("--until", consume_.until, "Only records before this time, written as for --since. Implies --exit")
      ->excludes(group);
  consume_app
      .add_option("--where", consume_.where,
                  "Only records that meet this SQL condition, such as \"level = 'ERROR' AND ms > 100\"")
      ->excludes("--share");
  consume_app.add_option("-c,--count", consume_.count, "Stop after this many records")->check(count());
  consume_app.add_flag("-e,--exit", consume_.exit_at_end, "Stop at the end of all partitions");
  CLI::Option* const format = consume_app.add_option(
      "-f,--format", consume_.format,
      "%t topic, %p partition, %o offset, %k key, %s value, %T time, %h headers, %S and %K sizes, %R the value's size "
      "in four bytes, %% a percent sign; \\n, \\t, \\xHH as in C");
  consume_app.add_flag("--json", consume_.json, "A JSON object a line; bytes that aren't UTF-8 are {\"base64\": ...}")
      ->excludes(format);
  consume_app.add_flag("--rows", consume_.rows,
                       "Decode envelopes, change events and a registry's formats, and print their rows. This is the "
                       "default on a terminal without --format and --json");
  const auto types = CLI::IsMember({"string", "int32", "int64", "double", "hex", "windowed", "session", "registry"});
  consume_app
      .add_option("--key-type", consume_.key_type, "How keys are written; windowed and session are those of Streams")
      ->check(types)
      ->capture_default_str();
  consume_app
      .add_option("--value-type", consume_.value_type,
                  "How values are written; counts are int64, and registry is Avro, Protobuf or JSON with a schema id")
      ->check(types)
      ->capture_default_str();
  consume_app.add_flag(
      "--committed", consume_.committed_only,
      "Read only committed records. This is the default; -X isolation.level=read_uncommitted also reads open "
      "and aborted transactions");
  add_registry_option(consume_app);
}

}  // namespace moldau::cli
