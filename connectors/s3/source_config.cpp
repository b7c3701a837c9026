#include "source_config.hpp"

#include <algorithm>

#include "common/s3/connection_config.hpp"
#include "common/text/line_splitter.hpp"
#include "parquet_loader.hpp"

namespace moldau::connectors::s3 {
namespace {

constexpr const char* lists_all = "every folder below topics.dir is read";
constexpr foreign_key harmless_source_keys[] = {
    {"partitioner.class", "io.confluent.connect.storage.partitioner.DefaultPartitioner", lists_all},
    {"task.batch.size", "", "each task lists the bucket and takes its share"},
    {"confluent.license", "", "no licence is needed"},
    {"confluent.topic.bootstrap.servers", "", "no licence is needed"},
};
constexpr foreign_key unsupported_source_keys[] = {
    {"file.discovery.starting.timestamp", "0", "objects are read whatever their age"},
    {"folders", "", "use topics.dir, or topic.regex.list with mode=GENERIC"},
    {"parse.error.topic.prefix", "", "a source has no dead-letter topic; see behavior.on.error"},
};

void read_format(const connect::settings& with, source_options& to, mistakes& out) {
  constexpr std::pair<std::string_view, input_format> formats[] = {
      {"StringFormat", input_format::lines},    {"JsonFormat", input_format::json},
      {"AvroFormat", input_format::avro},       {"CsvFormat", input_format::csv},
      {"ByteArrayFormat", input_format::bytes}, {"ParquetFormat", input_format::parquet}};
  decoder_options& decoding = to.decoding;
  const auto* const found =
      std::ranges::find(formats, class_of(with, "format.class"), [](auto one) { return one.first; });
  if (found != std::end(formats)) {
    decoding.format = found->second;
  } else if (with.has("format.class")) {
    refuse(out, "format.class",
           "must be StringFormat, JsonFormat, AvroFormat, CsvFormat, ByteArrayFormat or ParquetFormat");
  }
  // The sink writes a value that is an array as one line, too.
  if (decoding.format == input_format::json && (to.restores || with.flag("json.lines"))) {
    decoding.format = input_format::json_lines;
  }
  if (decoding.format == input_format::parquet) {
    if (const auto library = load_parquet(); !library) out.push_back({"format.class", library.error().message});
  }
  decoding.encoding = trimmed(with, "encoding");
  if (const auto lines = line_splitter::open(decoding.encoding); !lines)
    out.push_back({"encoding", lines.error().message});
  decoding.record_bytes_max = static_cast<std::size_t>(with.integer("record.max.bytes"));
  decoding.separator = bytes_separator(with);
  decoding.uses_base64 = with.flag("format.bytearray.base64");
  decoding.has_enhanced_avro_schemas = with.flag("enhanced.avro.schema.support");
  decoding.csv = csv_options::read(with);
  for (connect::config_mistake& one : csv_options::check(with)) out.push_back(std::move(one));
}

void read_routes(const connect::settings& with, source_options& to, mistakes& out) {
  to.topic = trimmed(with, "topic");
  for (const std::string& route : with.list("topic.regex.list")) {
    const std::size_t colon = route.find(':');
    if (colon == 0 || colon == std::string::npos)
      return refuse(out, "topic.regex.list", "must be like orders:.*\\.json");
    auto pattern = values::java_pattern::compile(route.substr(colon + 1));
    if (!pattern) return out.push_back({"topic.regex.list", pattern.error().message});
    to.routes.emplace_back(route.substr(0, colon), *std::move(pattern));
  }
  if (!to.routes.empty() && (to.restores || !to.topic.empty())) {
    refuse(out, "topic.regex.list", "needs mode=GENERIC, and can't be combined with topic");
  }
  if (!to.restores && to.routes.empty() && to.topic.empty()) {
    refuse(out, "topic.regex.list", "or topic is needed with mode=GENERIC");
  }
  if (!to.restores && (to.restores_keys || to.restores_headers)) {
    refuse(out, "mode", "must be RESTORE_BACKUP for store.kafka.keys and store.kafka.headers");
  }
}

void read_restoring(const connect::settings& with, source_options& to, mistakes& out) {
  const input_format format = to.decoding.format;
  for (const std::string& part : with.list("format.json.base64")) {
    if (part == "keys" && to.restores_keys) {
      to.restoring.has_base64_keys = true;
    } else if (part == "headers" && to.restores_headers) {
      to.restoring.has_base64_headers = true;
    } else if (part == "values" && (format == input_format::json || format == input_format::json_lines)) {
      to.restoring.has_base64_values = true;
    } else {
      return refuse(out, "format.json.base64",
                    "can list keys (with store.kafka.keys), headers (with store.kafka.headers) and values (with "
                    "JsonFormat)");
    }
  }
  const std::string converter = class_of(with, "header.converter");
  to.restoring.passes_header_bytes_as_text = converter.empty() || converter.starts_with("SimpleHeader");
}

}  // namespace

connect::config_definition confluent_source_keys::definition() {
  connect::config_definition out;
  define_connection(out);
  add_group(out, "Objects",
            {choice_key("mode", {"RESTORE_BACKUP", "GENERIC"}, "Reads the sink's objects, or any"),
             text_key("topics.dir", "topics", "The folder to read; empty for the whole bucket"),
             text_key("topic", "", "The topic of all records"),
             {.name = "topic.regex.list",
              .type = connect::config_type::list,
              .doc = "topic:pattern pairs; the first pattern that matches an object's whole key gives its topic"},
             text_key("directory.delim", "/", "Separates folders"),
             text_key("file.delim", "+", "Separates topic, partition and offset in the sink's names"),
             flag_key("store.kafka.keys", "false", "Restores the keys that the sink has stored"),
             flag_key("store.kafka.headers", "false", "Restores the headers that the sink has stored"),
             number_key("s3.poll.interval.ms", "60000", 1, large_number, "The pause between two listings"),
             number_key("s3.list.max.keys", "1000", 1, 1000, "Objects on one page of a listing"),
             number_key("record.batch.max.size", "200", 1, 1e6, "Records of one poll")});
  add_group(out, "Contents",
            {required_key("format.class",
                          "StringFormat, JsonFormat, AvroFormat, CsvFormat, ByteArrayFormat or ParquetFormat"),
             text_key("encoding", "UTF-8", "The encoding of text without a byte-order mark"),
             flag_key("json.lines", "false", "Each line is one JSON value, even if it is an array"),
             {.name = "format.bytearray.separator", .doc = "Ends each value; a line feed by default"},
             flag_key("format.bytearray.base64", "false", "Each value is in base64"),
             {.name = "format.json.base64",
              .type = connect::config_type::list,
              .doc = "Those of keys, values and headers whose JSON strings are bytes in base64"},
             flag_key("enhanced.avro.schema.support", "true", "The branches of Avro's unions have their full names"),
             number_key("record.max.bytes", "16777216", 1024, 1 << 30, "The longest line, row, document or Avro block"),
             choice_key("behavior.on.error", {"fail", "ignore", "log"},
                        "ignore and log skip unreadable records, with a warning")});
  add_group(out, "CSV", csv_options::definition());
  return out;
}

source_options confluent_source_keys::read(const connect::settings& with, mistakes& out) {
  source_options options{.connection = read_connection(with, out)};
  options.prefix = folder_prefix(with, "topics.dir", std::string(with.text("directory.delim")), out);
  options.restores = is_choice(with, "mode", "RESTORE_BACKUP");
  options.names.delimiter = with.text("file.delim");
  if (options.names.delimiter.empty()) refuse(out, "file.delim", "must not be empty");
  if (options.restores && with.text("directory.delim") != "/") {
    refuse(out, "directory.delim", "must be / with mode=RESTORE_BACKUP");
  }
  options.restores_keys = with.flag("store.kafka.keys");
  options.restores_headers = with.flag("store.kafka.headers");
  read_routes(with, options, out);
  read_format(with, options, out);
  read_restoring(with, options, out);
  options.skips_bad_records =
      !is_choice(with, "behavior.on.error", "fail") || is_choice(with, "errors.tolerance", "all");
  options.poll_interval_ms = with.integer("s3.poll.interval.ms");
  options.retry_ms = with.integer("retry.backoff.ms");
  options.batch_records = static_cast<std::size_t>(with.integer("record.batch.max.size"));
  options.page_keys = static_cast<int>(with.integer("s3.list.max.keys"));
  options.task_index = static_cast<std::uint64_t>(with.integer(task_index_key));
  options.task_count = static_cast<std::uint64_t>(std::max<std::int64_t>(with.integer(task_count_key), 1));
  refuse_in_use(with, unsupported_source_keys, out);
  return options;
}

std::vector<std::string> confluent_source_keys::warnings(const connect::settings& with) {
  return warnings_for(with, harmless_source_keys);
}

}  // namespace moldau::connectors::s3
