#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/value.hpp"
#include "moldau/schema/definition.hpp"

/// The records of the `_schemas` topic, in Confluent's format. Compaction compares keys as bytes, so the order of their
/// members matters.
namespace moldau::registry {

struct log_record {
  std::string key;
  /// Nothing: a tombstone.
  std::optional<std::string> value;
  /// Set only in a record that was read from the topic.
  std::int64_t timestamp_ms = -1;
};

/// A subject's name, or nothing for the whole registry.
using scope = std::optional<std::string>;

struct stored_version {
  std::string subject;
  std::int32_t version = 0;
  std::int32_t id = 0;
  schema::definition schema = {};
  std::string guid = {};
  bool is_deleted = false;
  /// Both are passed on to clients.
  connect::value metadata = {};
  connect::value rule_set = {};
  /// Records may name it by these too, because an earlier release or another registry gave them out.
  std::set<std::string> other_guids = {};
  /// Of its last record, or -1.
  std::int64_t timestamp_ms = -1;
};

/// The members that a version has in both its record and the REST API.
[[nodiscard]] std::vector<connect::value::entry> version_members(const stored_version& of);

[[nodiscard]] log_record version_record(const stored_version& of);
[[nodiscard]] log_record version_tombstone(const stored_version& of);
/// Soft-deletes all versions up to that one.
[[nodiscard]] log_record delete_subject_record(const std::string& subject, std::int32_t last_version);
/// A null value makes a tombstone.
[[nodiscard]] log_record config_record(const scope& of, const connect::value& config);
[[nodiscard]] log_record mode_record(const scope& of, std::optional<std::string_view> mode);

/// Keeps the highest id after compaction has removed its schema. Confluent's server reads it as a NOOP.
/// `copied_ms` names the promotion or restore whose gap the id includes.
[[nodiscard]] log_record highest_id_record(std::int32_t id, std::optional<std::int64_t> copied_ms = {});
/// A NOOP, whose key differs from that one's.
[[nodiscard]] log_record barrier_record();

}  // namespace moldau::registry
