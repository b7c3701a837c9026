#include "aiven_config.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace moldau::connectors::s3 {
namespace {

/// Aiven's name, and Confluent's.
constexpr std::pair<const char*, const char*> renamed_keys[] = {
    {"aws.s3.bucket.name", "s3.bucket.name"},
    {"aws.s3.endpoint", "store.url"},
    {"aws.s3.region", "s3.region"},
    {"aws.credentials.provider", "s3.credentials.provider.class"},
    {"aws.sts.role.arn", "s3.credentials.provider.sts.role.arn"},
    {"aws.sts.role.session.name", "s3.credentials.provider.sts.role.session.name"},
    {"aws.sts.role.external.id", "s3.credentials.provider.sts.role.external.id"},
    {"aws.sts.role.session.duration", "s3.credentials.provider.sts.role.session.duration"},
    {"aws.sts.config.endpoint", "s3.credentials.provider.sts.endpoint"},
    {"aws.s3.part.size.bytes", "s3.part.size"},
    {"aws.s3.backoff.delay.ms", "s3.retry.backoff.ms"},
    {"aws.s3.backoff.max.retries", "s3.part.retries"},
    {"aws.s3.sse.algorithm", "s3.ssea.name"},
    {"kafka.retry.backoff.ms", "retry.backoff.ms"},
    {"file.compression.type", "s3.compression.type"},
    {"max.poll.records", "record.batch.max.size"},
};
constexpr foreign_key harmless_aiven_keys[] = {
    {"aws.s3.backoff.max.delay.ms", "20000", "the longest delay is 20 seconds"},
    {"distribution.type", "object_hash", "objects are shared among tasks by their keys"},
    {"aws.s3.fetch.page.size", "", "s3.list.max.keys sets the size of a page"},
    {"ring.buffer.size", "", "every listing covers the whole prefix"},
};
constexpr const char* old_spelling = "use the key with dots instead of underscores";
constexpr foreign_key unsupported_aiven_keys[] = {
    {"aws_access_key_id", "", old_spelling},
    {"aws_s3_endpoint", "", old_spelling},
    {"aws_s3_region", "", old_spelling},
    {"aws_s3_prefix", "", old_spelling},
    {"output_compression", "", "use file.compression.type"},
    {"output_fields", "", "use format.output.fields"},
    {"file.name.prefix", "", "put the prefix into file.name.template"},
    {"native.start.key", "", "every listing covers the whole prefix"},
};

/// Aiven commits at each offset flush of the worker, which is every minute by default.
constexpr const char* aiven_rotation_ms = "60000";
constexpr std::string_view template_stem = "{{topic}}-{{partition}}-{{start_offset";

/// Confluent's keys for which `is_kept` holds, and those that Aiven has under another name.
connect::config_definition shared_keys(connect::config_definition confluent,
                                       bool (*is_kept)(const connect::config_key&)) {
  connect::config_definition out;
  for (connect::config_key& key : confluent) {
    std::string name = aiven_keys::own_name(key.name);
    if (name == key.name && !is_kept(key)) continue;
    if (key.name == "s3.bucket.name") key = required_key("aws.s3.bucket.name", "The bucket, which must exist");
    if (key.name == "s3.region") key.default_value = "us-east-1";
    if (key.name == "s3.part.size") key.default_value = std::to_string(part_bytes_min);
    if (key.name == "s3.compression.type") key.default_value = "gzip";
    key.name = std::move(name);
    out.push_back(std::move(key));
  }
  return out;
}

connect::properties with_confluent_names(const connect::settings& with) {
  connect::properties out = with.all();
  for (const auto& [aiven, confluent] : renamed_keys) {
    if (with.has(aiven)) out[confluent] = with.text(aiven);
  }
  out.erase("aws.sts.role.arn");
  return out;
}

void translate_output(const connect::settings& with, connect::properties& to, mistakes& out) {
  const std::vector<std::string> fields = with.list("format.output.fields");
  const bool is_json = is_choice(with, "format.output.type", "jsonl");
  if (fields != std::vector<std::string>{"value"} &&
      !(is_json && with.flag("format.output.envelope") && !fields.empty())) {
    refuse(out, "format.output.fields", "can be other than 'value' only with jsonl and format.output.envelope=true");
  }
  to["format.class"] = is_json ? "JsonFormat" : "ByteArrayFormat";
  to["format.bytearray.base64"] = is_choice(with, "format.output.fields.value.encoding", "base64") ? "true" : "false";
  if (!is_choice(with, "format.output.type", "parquet")) return;
  if (with.flag("format.output.envelope")) refuse(out, "format.output.envelope", "must be false for Parquet");
  if (!is_choice(with, "file.compression.type", "none"))
    refuse(out, "file.compression.type", "must be none for Parquet");
  to["format.class"] = "ParquetFormat";
  to["s3.compression.type"] = "none";
}

/// Accepts text, the default's three variables, and more text.
void read_template(const connect::settings& with, sink_options& to, mistakes& out) {
  std::string text = trimmed(with, "file.name.template");
  if (text.empty())
    text = std::string(template_stem) + (is_choice(with, "file.compression.type", "gzip") ? "}}.gz" : "}}");
  const std::size_t stem = text.find(template_stem);
  const std::size_t end = stem == std::string::npos ? stem : text.find("}}", stem + template_stem.size());
  const auto wrong = [&] {
    refuse(out, "file.name.template",
           "must be {{topic}}-{{partition}}-{{start_offset}} with plain text before it and an extension after it. For "
           "folders by time or field, use io.confluent.connect.s3.S3SinkConnector");
  };
  if (end == std::string::npos) return wrong();
  const std::string parameter = text.substr(stem + template_stem.size(), end - stem - template_stem.size());
  const std::string suffix = text.substr(end + 2);
  to.prefix = text.substr(0, stem);
  const std::string path = "/" + to.prefix;
  if ((!parameter.empty() && parameter != ":padding=true" && parameter != ":padding=false") || path.contains("{{") ||
      path.contains("//") || path.contains("./") || suffix.find_first_of("{-/") != std::string::npos ||
      (!suffix.empty() && !suffix.starts_with('.'))) {
    return wrong();
  }
  to.has_folders = false;
  to.names = {"-", parameter == ":padding=true" ? 20U : 0U};
  to.streams.back().extension = suffix;
  if (trimmed(with, "s3.commits.dir").empty())
    to.commits_prefix.insert(0, to.prefix.substr(0, to.prefix.rfind('/') + 1));
}

/// A pattern for the keys that hold the template somewhere.
std::string pattern_of_template(std::string_view text) {
  if (text == ".*") return "(?s).*";
  std::string out = "(?s).*\\Q";
  while (!text.empty()) {
    const std::size_t end = text.starts_with("{{") ? text.find("}}") : std::string_view::npos;
    if (end == std::string_view::npos) {
      out += text.front();
    } else {
      out += text.starts_with("{{topic") ? "\\E[a-zA-Z0-9._-]+\\Q" : "\\E[0-9]+\\Q";
    }
    text.remove_prefix(end == std::string_view::npos ? 1 : end + 2);
  }
  return out + "\\E.*";
}

}  // namespace

std::string aiven_keys::own_name(const std::string& key) {
  for (const auto& [aiven, confluent] : renamed_keys) {
    if (key == confluent) return aiven;
  }
  return key;
}

std::vector<std::string> aiven_keys::warnings(const connect::settings& with) {
  return warnings_for(with, harmless_aiven_keys);
}

connect::config_definition aiven_sink_keys::definition() {
  connect::config_definition out = shared_keys(confluent_sink_keys::definition(), [](const connect::config_key& key) {
    return key.group == "Connection" || key.group == "Uploads" || key.name == "s3.commits.dir" ||
           key.name == "behavior.on.null.values";
  });
  connect::config_key fields{.name = "format.output.fields",
                             .type = connect::config_type::list,
                             .default_value = "value",
                             .doc = "The parts of a record that are written",
                             .choices = {"key", "value", "offset"}};
  add_group(
      out, "Contents",
      {choice_key("format.output.type", {"csv", "jsonl", "parquet"}, "csv is one value a line"), std::move(fields),
       choice_key("format.output.fields.value.encoding", {"base64", "none"}, "The form of a value in csv"),
       flag_key("format.output.envelope", "true", "Wraps the fields of jsonl in an object"),
       text_key("file.name.template", "", "{{topic}}-{{partition}}-{{start_offset}}, with text around it"),
       number_key("file.max.records", "0", 0, 2147483647, "Records of one object; 0 for no limit"),
       number_key("rotate.interval.ms", aiven_rotation_ms, 1, large_number, "The longest time an object is open")});
  return out;
}

sink_options aiven_sink_keys::read(const connect::settings& with, mistakes& out) {
  connect::properties translated = with_confluent_names(with);
  translated["topics.dir"] = "";
  translated["flush.size"] = with.integer("file.max.records") > 0 ? with.text("file.max.records") : "2147483647";
  translate_output(with, translated, out);
  sink_options options = confluent_sink_keys::read({confluent_sink_keys::definition(), std::move(translated)}, out);
  if (is_choice(with, "format.output.type", "jsonl") && with.flag("format.output.envelope")) {
    options.envelope = with.list("format.output.fields");
  }
  read_template(with, options, out);
  if (!trimmed(with, "aws.s3.prefix").empty()) refuse(out, "aws.s3.prefix", "isn't supported: use file.name.template");
  refuse_in_use(with, unsupported_aiven_keys, out);
  return options;
}

connect::config_definition aiven_source_keys::definition() {
  connect::config_definition out = shared_keys(confluent_source_keys::definition(), [](const connect::config_key& key) {
    return key.group == "Connection" || key.name.starts_with("s3.") || key.name == "record.max.bytes";
  });
  add_group(out, "Objects",
            {required_key("topic", "The topic of all records"),
             text_key("aws.s3.prefix", "", "The start of the keys to read"),
             text_key("file.name.template", ".*", "Only keys that hold this are read"),
             choice_key("input.format", {"bytes", "jsonl", "parquet"}, "bytes cuts objects into pieces"),
             choice_key("file.compression.type", {"none", "gzip"}, "gzip is recognised without this, too"),
             number_key("transformer.max.buffer.size", "4096", 1, 1 << 30, "The size of the pieces of bytes")});
  return out;
}

source_options aiven_source_keys::read(const connect::settings& with, mistakes& out) {
  connect::properties translated = with_confluent_names(with);
  translated["mode"] = "GENERIC";
  translated["json.lines"] = "true";
  translated["format.class"] = is_choice(with, "input.format", "parquet") ? "ParquetFormat" : "JsonFormat";
  source_options options =
      confluent_source_keys::read({confluent_source_keys::definition(), std::move(translated)}, out);
  options.prefix = trimmed(with, "aws.s3.prefix");
  options.has_object_as_key = true;
  if (is_choice(with, "input.format", "bytes")) {
    options.decoding.format = input_format::chunks;
    options.decoding.is_gzip = is_choice(with, "file.compression.type", "gzip");
    options.decoding.record_bytes_max = static_cast<std::size_t>(with.integer("transformer.max.buffer.size"));
  }
  auto pattern = values::java_pattern::compile(pattern_of_template(trimmed(with, "file.name.template")));
  if (!pattern) out.push_back({"file.name.template", pattern.error().message});
  if (pattern) options.routes = {{options.topic, *std::move(pattern)}};
  refuse_in_use(with, unsupported_aiven_keys, out);
  return options;
}

}  // namespace moldau::connectors::s3
