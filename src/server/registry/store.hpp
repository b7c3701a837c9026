#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/schema/formats/parsed_schema.hpp"
#include "moldau/core/result.hpp"
#include "server/registry/guids.hpp"
#include "server/registry/records.hpp"

namespace moldau::registry {

/// The registry's state: the records of `_schemas`, applied in order. No I/O; one thread at a time.
class store {
 public:
  using version_list = std::vector<const stored_version*>;

  /// Errors: `malformed` for a record that can't be used; it changes no version or setting.
  [[nodiscard]] result<void> apply(const log_record& record);
  /// Forgets all records, but keeps the highest id.
  void clear();

  /// Subjects that have a version, in order.
  [[nodiscard]] std::vector<std::string> subjects(bool with_deleted) const;
  /// Oldest first.
  [[nodiscard]] version_list versions(std::string_view subject, bool with_deleted) const;
  /// Version -1 is the latest.
  [[nodiscard]] const stored_version* find(std::string_view subject, std::int32_t version, bool with_deleted) const;
  /// Soft-deleted ones too.
  [[nodiscard]] version_list versions_with_id(std::int32_t id) const;
  /// A version's own GUID takes precedence over the `other_guids` of another.
  [[nodiscard]] version_list versions_with_guid(const std::string& guid) const;
  /// Whether an ignored record gives the id to a subject of this name in one of Confluent's contexts.
  [[nodiscard]] bool is_in_other_context(std::int32_t id, std::string_view subject) const {
    return context_ids_.contains({std::string(subject), id});
  }
  /// One version for each id.
  [[nodiscard]] version_list distinct_schemas() const;
  /// Versions that refer to this one directly, soft-deleted ones too.
  [[nodiscard]] version_list referrers(const stored_version& of) const;
  [[nodiscard]] std::int32_t highest_id() const { return highest_id_; }
  /// New schemas get ids above this one. After each promotion or restore it leaves a gap for the ids that the source
  /// has given out since: records and clients' caches may name those.
  [[nodiscard]] std::int32_t highest_reserved_id() const;
  /// The time of the topic's last promotion or restore; empty if the topic is no copy.
  void set_copied_ms(std::optional<std::int64_t> ms) { copied_ms_ = ms; }

  /// Of the Kafka cluster that has the topic.
  [[nodiscard]] const std::string& cluster_id() const { return cluster_id_; }
  void set_cluster_id(std::string id) { cluster_id_ = std::move(id); }

  /// The level of a registry without a global configuration.
  [[nodiscard]] const std::string& default_compatibility() const { return default_compatibility_; }
  void set_default_compatibility(std::string level) { default_compatibility_ = std::move(level); }

  /// The scope's own configuration as a JSON object, or null.
  [[nodiscard]] connect::value config(const scope& of) const;
  [[nodiscard]] std::optional<std::string> mode(const scope& of) const;
  [[nodiscard]] const std::map<scope, connect::value>& configs() const { return configs_; }
  [[nodiscard]] const std::map<scope, std::string>& modes() const { return modes_; }
  /// The subject that this one is an alias of, or else itself. An alias of an alias isn't followed.
  [[nodiscard]] std::string resolve_alias(std::string_view subject) const;

  /// Parses a schema with the stored ones that it refers to. Errors: those of `schema::parse_schema`.
  [[nodiscard]] result<std::unique_ptr<schema::parsed_schema>> parse(const schema::definition& schema) const;
  /// A cached hash of the version's `comparable_definition`; empty if it can't be parsed.
  [[nodiscard]] const std::string& fingerprint(const stored_version& of, bool normalize) const;

 private:
  using version_key = std::pair<std::string, std::int32_t>;

  result<void> apply_version(const version_key& key, const connect::value& json, std::int64_t timestamp_ms);
  void erase(const version_key& key);
  void soft_delete(std::string_view subject, std::int32_t last_version);
  [[nodiscard]] version_list listed(const std::set<version_key>& keys) const;

  std::map<version_key, stored_version> versions_;
  std::map<std::int32_t, std::set<version_key>> by_id_;
  std::map<std::string, std::set<version_key>> by_guid_;
  std::map<std::string, std::set<version_key>> by_other_guid_;
  std::set<std::pair<std::string, std::int32_t>> context_ids_;
  std::map<scope, connect::value> configs_;
  std::map<scope, std::string> modes_;
  std::int32_t highest_id_ = 0;
  std::optional<std::int64_t> copied_ms_;
  /// The `copied_ms_` whose gap `highest_id_` includes.
  std::optional<std::int64_t> gap_copied_ms_;
  std::string cluster_id_;
  std::string default_compatibility_ = "BACKWARD";
  /// By id and `normalize`.
  mutable std::map<std::pair<std::int32_t, bool>, std::string> fingerprints_;
};

/// Equal for schemas with the same meaning. `normalize` orders the references by subject and version.
[[nodiscard]] schema::definition comparable_definition(const schema::parsed_schema& parsed,
                                                       std::vector<schema::reference> references, bool normalize);

/// Whether a subject names one of Confluent's contexts, which have ids of their own.
[[nodiscard]] inline bool names_context(std::string_view subject) {
  return subject.starts_with(":.") || subject.starts_with(":*:");
}

/// Clients may spell out the default context.
[[nodiscard]] inline std::string_view without_default_context(std::string_view subject) {
  return subject.substr(subject.starts_with(":.:") ? 3 : 0);
}

}  // namespace moldau::registry
