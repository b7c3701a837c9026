#include "sink_config.hpp"

#include <algorithm>
#include <optional>

#include "avro_writer.hpp"
#include "common/s3/connection_config.hpp"
#include "core/values/common_settings.hpp"
#include "inferred_format.hpp"
#include "parquet_loader.hpp"
#include "text_formats.hpp"

namespace moldau::connectors::s3 {
namespace {

constexpr const char* no_avro = "it is for Avro";
constexpr foreign_key harmless_sink_keys[] = {
    {"schema.compatibility", "NONE", "records are never projected; a changed schema starts a new object"},
    {"s3.elastic.buffer.enable", "true", "buffers always grow as they fill"},
    {"s3.elastic.buffer.init.capacity", "131072", "buffers always grow as they fill"},
    {"s3.http.send.expect.continue", "false", "the header is never sent"},
    {"max.files.scan.limit", "100", "the commit record says where to go on"},
    {"max.write.duration.ms", "", "a batch is written in one go"},
    {"shutdown.timeout.ms", "3000", "a stop cancels requests at once"},
    {"schemas.cache.config", "1000", "an object has one schema"},
    {"allow.optional.map.keys", "false", "a map with optional keys is an array of entries in Avro"},
};
constexpr foreign_key avro_sink_keys[] = {
    {"avro.codec", "null", no_avro},
    {"enhanced.avro.schema.support", "true", no_avro},
    {"connect.meta.data", "true", no_avro},
    {"scrub.invalid.names", "true", no_avro},
};
constexpr foreign_key unsupported_sink_keys[] = {
    {"s3.schema.partition.affix.type", "NONE", "folders can't have the schema's name"},
};

void read_parquet(const connect::settings& with, const std::string& key, record_stream& to, mistakes& out) {
  const auto library = load_parquet();
  if (!library) return out.push_back({key, library.error().message});
  const std::string codec = lower_case(trimmed(with, "parquet.codec"));
  auto format = (*library)->make_format(codec);
  if (!format) return out.push_back({"parquet.codec", format.error().message});
  to.format = with_inferred_schemas(*std::move(format), values::common::is_on(with, values::common::typed_values));
  to.extension += (codec == "none"     ? ""
                   : codec == "gzip"   ? ".gz"
                   : codec == "brotli" ? ".br"
                                       : "." + codec) +
                  ".parquet";
}

void read_avro(const connect::settings& with, record_stream& to, mistakes& out) {
  const auto codec = avro_codec_named(lower_case(trimmed(with, "avro.codec")));
  if (!codec) return refuse(out, "avro.codec", std::string("must be ") + avro_codec_names);
  if (is_choice(with, "s3.compression.type", "gzip")) {
    refuse(out, "s3.compression.type", "doesn't apply to Avro: use avro.codec");
  }
  to.format = make_avro_format({.codec = *codec,
                                .has_metadata = with.flag("connect.meta.data"),
                                .is_enhanced = with.flag("enhanced.avro.schema.support"),
                                .scrubs_names = with.flag("scrub.invalid.names"),
                                .holds_tombstones = to.content == record_stream::part::values &&
                                                    is_choice(with, "behavior.on.null.values", "keep")});
  // Keys, headers and kept tombstones needn't be objects.
  if (values::common::is_on(with, values::common::typed_values) && to.content == record_stream::part::values &&
      !is_choice(with, "behavior.on.null.values", "keep")) {
    to.format = with_inferred_schemas(std::move(to.format), true);
  }
  to.extension += ".avro";
  to.is_avro = true;
}

void check_kept_tombstones(const connect::settings& with, mistakes& out) {
  const std::string format = class_of(with, "format.class");
  if (format == "ParquetFormat" || (format == "ByteArrayFormat" && !with.flag("format.bytearray.base64"))) {
    refuse(out, "behavior.on.null.values", "can be 'keep' only with JsonFormat, AvroFormat or format.bytearray.base64");
  } else if (class_of(with, "partitioner.class") == "FieldPartitioner" ||
             class_of(with, "timestamp.extractor").starts_with("RecordField")) {
    refuse(out, "behavior.on.null.values", "can't be 'keep' if the folder or the time comes from a field of the value");
  }
}

record_stream read_stream(const connect::settings& with, record_stream::part content, const std::string& key,
                          mistakes& out) {
  using part = record_stream::part;
  record_stream stream{.content = content};
  if (content != part::values) stream.extension = content == part::keys ? ".keys" : ".headers";
  std::optional<int> gzip_level;
  if (is_choice(with, "s3.compression.type", "gzip")) gzip_level = with.integer("s3.compression.level");
  const std::string gz = gzip_level ? ".gz" : "";
  const std::string name = class_of(with, key);
  if (name == "JsonFormat") {
    stream.format = make_json_format(is_choice(with, "json.decimal.format", "NUMERIC"), gzip_level);
    stream.extension += ".json" + gz;
  } else if (name == "ByteArrayFormat" && content != part::headers) {
    stream.separator = bytes_separator(with);
    const bool holds_tombstones = content == part::values && is_choice(with, "behavior.on.null.values", "keep");
    stream.format =
        make_bytes_format(stream.separator, with.flag("format.bytearray.base64"), holds_tombstones, gzip_level);
    stream.extension += trimmed(with, "format.bytearray.extension") + gz;
  } else if (name == "AvroFormat") {
    read_avro(with, stream, out);
  } else if (name == "ParquetFormat" && content == part::values) {
    if (gzip_level) refuse(out, "s3.compression.type", "doesn't apply to Parquet: use parquet.codec");
    read_parquet(with, key, stream, out);
  } else if (with.has(key)) {
    refuse(out, key,
           std::string("must be io.confluent.connect.s3.format.json.JsonFormat") +
               (content == part::headers ? " or AvroFormat"
                : content == part::keys  ? ", AvroFormat or ByteArrayFormat"
                                         : ", AvroFormat, ByteArrayFormat or ParquetFormat"));
  }
  return stream;
}

void read_layout(const connect::settings& with, sink_options& to, mistakes& out) {
  to.folder_delimiter = with.text("directory.delim");
  to.prefix = folder_prefix(with, "topics.dir", to.folder_delimiter, out);
  to.commits_prefix =
      (trimmed(with, "s3.commits.dir").empty() ? to.prefix : folder_prefix(with, "s3.commits.dir", "/", out)) +
      std::string(commits_folder) + "/" + escape_folder(with.text("name")) + "/";
  to.names = {std::string(with.text("file.delim")),
              static_cast<std::size_t>(with.integer("filename.offset.zero.pad.width"))};
  if (to.folder_delimiter.empty()) refuse(out, "directory.delim", "must not be empty");
  if (to.names.delimiter.empty() || to.names.delimiter.find_first_of("0123456789/") != std::string::npos) {
    refuse(out, "file.delim", "must not be empty, or have a digit or a slash");
  }
  to.folders = partitioner::read(with, out);
  to.tombstone_folder = escape_folder(trimmed(with, "tombstone.encoded.partition"));
}

void read_tags(const connect::settings& with, sink_options& to, mistakes& out) {
  to.tags_objects = with.flag("s3.object.tagging");
  to.ignores_tag_errors = is_choice(with, "s3.object.behavior.on.tagging.error", "ignore");
  for (const std::string& pair : with.list("s3.object.tagging.key.value.pairs")) {
    const std::size_t colon = pair.find(':');
    if (colon == std::string::npos) return refuse(out, "s3.object.tagging.key.value.pairs", "must be like a:1,b:2");
    to.tags.emplace_back(pair.substr(0, colon), pair.substr(colon + 1));
  }
}

}  // namespace

std::string sink_options::commit_key(const std::string& topic, std::int32_t partition) const {
  return commits_prefix + topic + "/" + std::to_string(partition);
}

connect::config_definition confluent_sink_keys::definition() {
  connect::config_definition out;
  define_connection(out);
  const char* const avro = "io.confluent.connect.s3.format.avro.AvroFormat";
  add_group(
      out, "Contents",
      {required_key("format.class", "JsonFormat, AvroFormat, ByteArrayFormat or ParquetFormat"),
       choice_key("s3.compression.type", {"none", "gzip"}, "Compression of JSON and bytes"),
       number_key("s3.compression.level", "-1", -1, 9, "gzip's level"),
       choice_key("parquet.codec", {"snappy", "none", "gzip", "brotli", "lz4", "zstd"}, "Compression inside Parquet"),
       text_key("avro.codec", "null", "Compression inside Avro: null, deflate, snappy or zstandard"),
       flag_key("connect.meta.data", "true", "Keeps the names, versions and parameters of schemas in Avro"),
       flag_key("enhanced.avro.schema.support", "true", "Keeps Avro's enums, and full names in unions"),
       flag_key("scrub.invalid.names", "true", "Replaces the characters that Avro's names can't have"),
       choice_key("json.decimal.format", {"BASE64", "NUMERIC"}, "The form of a schema's decimals in JSON"),
       text_key("format.bytearray.extension", ".bin", "The extension of ByteArrayFormat's objects"),
       {.name = "format.bytearray.separator", .doc = "Follows each value; a line feed by default"},
       flag_key("format.bytearray.base64", "false", "Writes each value in base64, so that none holds the separator"),
       choice_key("behavior.on.null.values", {"fail", "ignore", "write", "keep"}, "The treatment of tombstones"),
       flag_key("report.null.values.to.dlq", "true", "Sends ignored tombstones to the dead-letter topic"),
       text_key("tombstone.encoded.partition", "tombstone", "The folder of written tombstones"),
       flag_key("store.kafka.keys", "false", "Writes keys to objects of their own"),
       text_key("keys.format.class", avro, "AvroFormat, JsonFormat or ByteArrayFormat"),
       flag_key("store.kafka.headers", "false", "Writes headers to objects of their own"),
       text_key("headers.format.class", avro, "AvroFormat or JsonFormat")});
  add_group(out, "Folders",
            {text_key("topics.dir", "topics", "The first folder"),
             text_key("s3.commits.dir", "", "The folder that holds _moldau; topics.dir by default"),
             text_key("directory.delim", "/", "Separates folders"),
             text_key("file.delim", "+", "Separates topic, partition and offset in a name"),
             number_key("filename.offset.zero.pad.width", "10", 0, 64, "Digits of the offset in a name")});
  partitioner::define(out);
  add_group(
      out, "Rotation",
      {{.name = "flush.size",
        .type = connect::config_type::int32,
        .is_required = true,
        .importance = connect::importance::high,
        .doc = "Records of a Kafka partition after which its objects are committed",
        .least = 1},
       number_key("rotate.interval.ms", "-1", -1, large_number, "The longest span of record time in an object"),
       number_key("rotate.schedule.interval.ms", "-1", -1, large_number, "Commits at multiples of this after midnight"),
       flag_key("rotate.file.on.partition.change", "true", "With rotate.interval.ms, a new period commits too"),
       number_key("partitioner.max.open.files", "-1", -1, large_number, "Open folders of one Kafka partition")});
  add_group(
      out, "Uploads",
      {number_key("s3.part.size", "26214400", part_bytes_min, 2147483647, "Bytes of one part of an upload"),
       number_key("s3.buffer.bytes", "134217728", 1 << 20, large_number, "A task's memory for all its open objects"),
       flag_key("enable.conditional.writes", "true", "Keeps a task that was replaced from committing"),
       flag_key("s3.send.digest", "false", "Sends each part's MD5"),
       choice_key("s3.acl.canned",
                  {"", "private", "public-read", "public-read-write", "authenticated-read", "log-delivery-write",
                   "bucket-owner-read", "bucket-owner-full-control", "aws-exec-read"},
                  "The objects' access control list"),
       flag_key("s3.object.tagging", "false", "Tags objects with startOffset, endOffset and recordCount"),
       text_key("s3.object.tagging.key.value.pairs", "", "More tags: a:1,b:2"),
       choice_key("s3.object.behavior.on.tagging.error", {"ignore", "fail"}, "The effect of a refused tag")});
  return out;
}

sink_options confluent_sink_keys::read(const connect::settings& with, mistakes& out) {
  using part = record_stream::part;
  sink_options options{.connection = read_connection(with, out)};
  options.connection.sends_digest = with.flag("s3.send.digest");
  options.connection.writes_conditionally = with.flag("enable.conditional.writes");
  if (const std::string acl = lower_case(trimmed(with, "s3.acl.canned")); !acl.empty()) {
    options.connection.creation_headers.emplace_back("x-amz-acl", acl);
  }
  read_layout(with, options, out);
  if (with.flag("store.kafka.keys")) options.streams.push_back(read_stream(with, part::keys, "keys.format.class", out));
  if (with.flag("store.kafka.headers")) {
    options.streams.push_back(read_stream(with, part::headers, "headers.format.class", out));
  }
  options.streams.push_back(read_stream(with, part::values, "format.class", out));

  options.flush_records = with.integer("flush.size");
  options.rotate_interval_ms = with.integer("rotate.interval.ms");
  options.rotate_schedule_ms = with.integer("rotate.schedule.interval.ms");
  // A batch by the wall clock has one period, so that writing it again leaves nothing in another period's folder.
  options.rotates_on_folder_change = options.folders.is_time_based() &&
                                     (options.folders.uses_wall_clock() ||
                                      (options.rotate_interval_ms > 0 && with.flag("rotate.file.on.partition.change")));
  options.open_folders_max = with.integer("partitioner.max.open.files");
  options.part_bytes = static_cast<std::size_t>(with.integer("s3.part.size"));
  options.buffer_bytes = static_cast<std::size_t>(with.integer("s3.buffer.bytes"));
  options.retry_ms = with.integer("retry.backoff.ms");

  if (is_choice(with, "behavior.on.null.values", "ignore")) options.nulls = tombstones::ignore;
  if (is_choice(with, "behavior.on.null.values", "write")) options.nulls = tombstones::write;
  if (is_choice(with, "behavior.on.null.values", "keep")) options.nulls = tombstones::keep;
  if ((options.nulls == tombstones::write || options.nulls == tombstones::keep) && !with.flag("store.kafka.keys")) {
    refuse(out, "behavior.on.null.values", "can be 'write' or 'keep' only with store.kafka.keys=true");
  }
  if (options.nulls == tombstones::keep) check_kept_tombstones(with, out);
  options.reports_ignored_nulls = with.flag("report.null.values.to.dlq") &&
                                  is_choice(with, "errors.tolerance", "all") &&
                                  !trimmed(with, "errors.deadletterqueue.topic.name").empty();
  read_tags(with, options, out);
  refuse_in_use(with, unsupported_sink_keys, out);
  return options;
}

std::vector<std::string> confluent_sink_keys::warnings(const connect::settings& with) {
  std::vector<std::string> out = warnings_for(with, harmless_sink_keys);
  if (class_of(with, "format.class") != "AvroFormat" &&
      !(with.flag("store.kafka.keys") && class_of(with, "keys.format.class") == "AvroFormat") &&
      !(with.flag("store.kafka.headers") && class_of(with, "headers.format.class") == "AvroFormat")) {
    for (std::string& line : warnings_for(with, avro_sink_keys)) out.push_back(std::move(line));
  }
  if (!with.flag("enable.conditional.writes")) {
    out.emplace_back(
        "With enable.conditional.writes=false, a task that outlives a rebalance can repeat or hide records");
  }
  if (with.integer("rotate.interval.ms") <= 0 && with.integer("rotate.schedule.interval.ms") <= 0 &&
      with.integer("flush.size") > 1) {
    out.emplace_back(
        "Records stay invisible until their partition has flush.size of them. rotate.interval.ms limits the wait");
  }
  return out;
}

}  // namespace moldau::connectors::s3
