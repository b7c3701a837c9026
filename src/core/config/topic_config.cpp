#include "core/config/topic_config.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "core/config/mirror_marker.hpp"
#include "core/config/schema_validation.hpp"
#include "core/config/topic_origin.hpp"

namespace moldau::config {
namespace {

// What the broker gives a topic that doesn't say otherwise.
value inherited(const broker_config& broker, const definition& def) {
  if (def.name == "retention.ms") return broker.log_retention_ms();
  if (def.name == "segment.ms") return broker.log_roll_ms();
  if (def.name == "segment.jitter.ms") return broker.log_roll_jitter_ms();
  if (def.name == "flush.ms") return broker.log_flush_interval_ms();
  const auto synonyms = topic_synonyms(def.name);
  return synonyms.empty() ? default_of(def) : broker.effective(synonyms.front());
}

value effective(const broker_config& broker, const settings& overrides, const definition& def) {
  if (const auto at = overrides.find(def.name); at != overrides.end()) {
    if (auto parsed = parse_value(def, at->second)) return *std::move(parsed);
  }
  return inherited(broker, def);
}

topic_compression compression_of(std::string_view text) {
  if (text == "uncompressed") return topic_compression::uncompressed;
  if (text == "gzip") return topic_compression::gzip;
  if (text == "snappy") return topic_compression::snappy;
  if (text == "lz4") return topic_compression::lz4;
  if (text == "zstd") return topic_compression::zstd;
  return topic_compression::producer;
}

// Reads a topic's effective values by name; the types are those of the table.
struct reader {
  const broker_config& broker;
  const settings& overrides;

  [[nodiscard]] value get(std::string_view name) const {
    return effective(broker, overrides, *find_topic_definition(name));
  }
  [[nodiscard]] std::int64_t int64(std::string_view name) const { return std::get<std::int64_t>(get(name)); }
  [[nodiscard]] std::int32_t int32(std::string_view name) const { return static_cast<std::int32_t>(int64(name)); }
  [[nodiscard]] bool boolean(std::string_view name) const { return std::get<bool>(get(name)); }
  [[nodiscard]] std::string string(std::string_view name) const { return std::get<std::string>(get(name)); }
};

result<void> validate_tiered_topic(const reader& in) {
  if (!in.broker.has_tiering()) {
    return fail(errc::invalid_config,
                "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log "
                "storage.");
  }
  const auto policies = std::get<std::vector<std::string>>(in.get("cleanup.policy"));
  if (std::ranges::find(policies, "compact") != policies.end()) {
    return fail(errc::invalid_config,
                "A compacted topic can't be tiered: remote.storage.enable needs cleanup.policy=delete.");
  }
  for (const std::string_view name : {"retention.ms", "retention.bytes"}) {
    const std::int64_t total = in.int64(name);
    const std::int64_t local = in.int64(fmt::format("local.{}", name));
    if (local == -2 || local == total) continue;
    if (in.boolean("remote.log.copy.disable")) {
      return fail(errc::invalid_config,
                  fmt::format("With remote.log.copy.disable=true, local.{0} must be -2 or equal {0}.", name));
    }
    if (total >= 0 && (local == -1 || local > total)) {
      return fail(errc::invalid_config, fmt::format("local.{0} ({1}) must not exceed {0} ({2}).", name, local, total));
    }
  }
  return {};
}

}  // namespace

topic_config effective_topic_config(const broker_config& broker, const settings& overrides) {
  const reader in{broker, overrides};
  const auto policies = std::get<std::vector<std::string>>(in.get("cleanup.policy"));
  topic_config out;
  out.cleanup_compact = std::ranges::find(policies, "compact") != policies.end();
  out.cleanup_delete = std::ranges::find(policies, "delete") != policies.end();
  out.compression = compression_of(in.string("compression.type"));
  out.compression_gzip_level = in.int32("compression.gzip.level");
  out.compression_lz4_level = in.int32("compression.lz4.level");
  out.compression_zstd_level = in.int32("compression.zstd.level");
  out.delete_retention_ms = in.int64("delete.retention.ms");
  out.file_delete_delay_ms = std::min(in.int64("file.delete.delay.ms"), longest_wait_ms);
  out.flush_messages = in.int64("flush.messages");
  out.flush_ms = in.int64("flush.ms");
  out.index_interval_bytes = in.int32("index.interval.bytes");
  out.max_compaction_lag_ms = in.int64("max.compaction.lag.ms");
  out.max_message_bytes = in.int32("max.message.bytes");
  out.message_timestamp_after_max_ms = in.int64("message.timestamp.after.max.ms");
  out.message_timestamp_before_max_ms = in.int64("message.timestamp.before.max.ms");
  out.message_timestamp_type = in.string("message.timestamp.type") == "LogAppendTime"
                                   ? moldau::timestamp_type::log_append_time
                                   : moldau::timestamp_type::create_time;
  out.min_cleanable_dirty_ratio = std::get<double>(in.get("min.cleanable.dirty.ratio"));
  out.min_compaction_lag_ms = in.int64("min.compaction.lag.ms");
  out.min_insync_replicas = in.int32("min.insync.replicas");
  out.preallocate = in.boolean("preallocate");
  out.retention_bytes = in.int64("retention.bytes");
  out.retention_ms = in.int64("retention.ms");
  out.keeps_old_records = overrides.contains(keep_old_records_property)
                              ? in.boolean(keep_old_records_property)
                              : broker.boolean(keep_old_records_property) && !overrides.contains("retention.ms");
  const bool has_internal_size = std::holds_alternative<std::int64_t>(in.get("internal.segment.bytes"));
  out.segment_bytes = in.int32(has_internal_size ? "internal.segment.bytes" : "segment.bytes");
  out.segment_index_bytes = in.int32("segment.index.bytes");
  out.segment_jitter_ms = in.int64("segment.jitter.ms");
  out.segment_ms = in.int64("segment.ms");
  out.unclean_leader_election_enable = in.boolean("unclean.leader.election.enable");
  const auto or_total = [](std::int64_t local, std::int64_t total) { return local == -2 ? total : local; };
  out.local_retention_bytes = or_total(in.int64("local.retention.bytes"), out.retention_bytes);
  out.local_retention_ms = or_total(in.int64("local.retention.ms"), out.retention_ms);
  out.remote_log_copy_disable = in.boolean("remote.log.copy.disable");
  out.remote_log_delete_on_disable = in.boolean("remote.log.delete.on.disable");
  out.remote_storage_enable = in.boolean("remote.storage.enable") && broker.has_tiering();
  // The broker's default policy may have changed since the topic was checked.
  if (out.remote_storage_enable) out.cleanup_compact = false;
  // A mirror moves the start as its source does. Retention here could delete records that the source still has.
  if (overrides.contains(mirror_property)) out.retention_bytes = out.retention_ms = -1;
  return out;
}

result<void> validate_topic_config(const broker_config& broker, const settings& overrides) {
  for (const auto& [name, text] : overrides) {
    if (find_topic_definition(name) == nullptr && name != mirror_property && name != origin_property) {
      return fail(errc::invalid_config, fmt::format("Unknown topic config name: {}", name));
    }
  }
  for (const auto& [name, text] : overrides) {
    if (name == origin_property && !topic_origin::parse(text))
      return fail(errc::invalid_config, "Only 'moldau mirror' and 'moldau restore' set moldau.origin.");
    if (const definition* known = find_topic_definition(name)) MOLDAU_TRY(parse_value(*known, text));
  }
  MOLDAU_TRY(check_schema_validation_names(overrides));
  const reader in{broker, overrides};
  const std::int64_t least = in.int64("min.compaction.lag.ms");
  const std::int64_t most = in.int64("max.compaction.lag.ms");
  if (least > most) {
    return fail(errc::invalid_config,
                fmt::format("conflict topic config setting min.compaction.lag.ms ({}) > max.compaction.lag.ms ({})",
                            least, most));
  }
  return in.boolean("remote.storage.enable") ? validate_tiered_topic(in) : result<void>();
}

std::vector<described_config> describe_topic(const broker_config& broker, const settings& overrides) {
  std::vector<described_config> out;
  std::vector<const definition*> listed(topic_definitions().begin(), topic_definitions().end());
  if (overrides.contains("internal.segment.bytes")) listed.push_back(find_topic_definition("internal.segment.bytes"));
  // Its default is true, so it is listed only where it applies or is set. Writers of old records look for it.
  if (const topic_config topic = effective_topic_config(broker, overrides);
      overrides.contains(keep_old_records_property) ||
      (topic.keeps_old_records && topic.cleanup_delete && topic.retention_ms >= 0)) {
    const auto next =
        std::ranges::find_if(listed, [](const auto* one) { return one->name > keep_old_records_property; });
    listed.insert(next, find_topic_definition(keep_old_records_property));
  }
  for (const definition& def : schema_validation_definitions()) {
    if (overrides.contains(def.name)) listed.push_back(&def);
  }
  for (const definition* def : listed) {
    described_config entry;
    entry.name = def->name;
    entry.value = to_text(effective(broker, overrides, *def));
    entry.type = static_cast<std::int8_t>(def->type);
    entry.doc = def->doc;
    if (overrides.contains(def->name)) {
      entry.synonyms.push_back({entry.name, entry.value, config_source::dynamic_topic});
    }
    if (const auto synonyms = topic_synonyms(def->name); !synonyms.empty()) {
      // As Kafka: only from the first property's own value on. So log.retention.hours gives a topic its retention.ms,
      // but is named only behind log.retention.ms.
      auto chain = broker.synonyms_of(synonyms.front());
      const auto own = std::ranges::find(chain, synonyms.front(), &synonym::name);
      std::move(own, chain.end(), std::back_inserter(entry.synonyms));
    }
    if (!entry.synonyms.empty()) entry.source = entry.synonyms.front().source;
    out.push_back(std::move(entry));
  }
  for (const auto& [name, text] : overrides) {
    if (find_topic_definition(name) != nullptr) continue;
    // Kept from a newer Kafka: its type isn't known, so its value might be a secret.
    described_config entry;
    entry.name = name;
    entry.sensitive = name != mirror_property && name != origin_property;
    if (!entry.sensitive) {
      entry.value = text;
      entry.type = static_cast<std::int8_t>(value_type::string);
    }
    entry.read_only = name == origin_property;
    entry.source = entry.read_only ? config_source::default_value : config_source::dynamic_topic;
    entry.synonyms.push_back({name, entry.value, entry.source});
    out.push_back(std::move(entry));
  }
  return out;
}

}  // namespace moldau::config
