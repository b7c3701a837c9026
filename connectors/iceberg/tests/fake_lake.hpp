#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "core/values/json.hpp"
#include "iceberg/avro_file.hpp"
#include "iceberg/connector.hpp"
#include "iceberg/manifests.hpp"
#include "iceberg/sink.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connectors::iceberg::test {

inline value json(std::string_view text) {
  return values::parse_json(text).value();
}

inline value with_member(const value& object, std::string_view name, const value& member) {
  std::vector<value::entry> out = {{name, member}};
  for (std::size_t i = 0; i < object.map_size(); ++i) {
    if (object.map_key(i).text() != name) out.emplace_back(object.map_key(i), object.map_value(i));
  }
  return value::map(out);
}

/// Stands in for Parquet. The file is a JSON array of rows by field id, with the top-level longs and strings.
class json_column_file final : public parquet_format::column_file {
 public:
  explicit json_column_file(parquet_format::schema_node root) : root_(std::move(root)) {}

  result<void> append(std::span<const parquet_format::column_batch> columns) override {
    const std::size_t first = rows_.size();
    rows_.resize(first + columns[0].definition_levels.size());
    for (std::size_t i = 0; i < columns.size() && root_.children[i].children.empty(); ++i) {
      const parquet_format::schema_node& node = root_.children[i];
      const char* numbers = columns[i].values.data();
      auto text = columns[i].byte_arrays.begin();
      for (std::size_t row = first; row < rows_.size(); ++row) {
        if (node.repeats != parquet_format::repetition::required && columns[i].definition_levels[row - first] == 0)
          continue;
        value one;
        if (node.physical == parquet_format::physical_type::byte_array) one = *text++;
        if (node.physical == parquet_format::physical_type::int64) one = take_number<std::int64_t>(numbers);
        if (node.physical == parquet_format::physical_type::int32) one = take_number<std::int32_t>(numbers);
        rows_[row] = with_member(rows_[row], std::to_string(node.field_id), one);
      }
    }
    return {};
  }
  result<std::string> finish() override { return values::to_json(value::array(rows_)); }

 private:
  parquet_format::schema_node root_;
  std::vector<value> rows_;
};

/// A catalog and a file store in memory, which check requirements as the specification says.
class fake_lake final : public catalog, public file_store {
 public:
  struct table {
    std::string uuid = unique_name();
    std::vector<value> schemas;
    std::vector<value> specs;
    std::size_t default_spec = 0;
    std::vector<value> snapshots;
    value refs;
    connect::properties properties;
    std::int64_t last_column_id = 0;
    std::int64_t last_sequence_number = 0;
  };

  /// Runs before each call, and may fail it.
  std::function<result<void>()> before_call = [] { return result<void>(); };
  /// Decides when an update is applied, and what its sender hears.
  std::function<result<void>(std::function<result<void>()> apply)> deliver = [](const auto& apply) { return apply(); };
  std::map<std::string, table> tables;
  std::map<std::string, std::string> files;
  std::int64_t now_ms = 0;
  std::optional<error> listing_refusal;
  /// The snapshots in all loaded tables, and the bytes of all files that were read or written.
  std::size_t loaded_snapshots = 0;
  std::size_t moved_bytes = 0;

  result<connect::properties> properties() override { return {}; }

  result<value> load_table(const std::string& name, snapshot_scope scope) override {
    MOLDAU_TRY(before_call());
    if (!tables.contains(name)) return fail(errc::not_found, name);
    const table& of = tables[name];
    // Tests have one branch, whose head is the last snapshot.
    const auto snapshots =
        std::span(of.snapshots)
            .last(scope == snapshot_scope::all ? of.snapshots.size() : std::min<std::size_t>(of.snapshots.size(), 1));
    loaded_snapshots += snapshots.size();
    const value metadata = value::map({{"format-version", 2},
                                       {"table-uuid", of.uuid},
                                       {"location", "/lake/" + name},
                                       {"last-sequence-number", of.last_sequence_number},
                                       {"last-column-id", of.last_column_id},
                                       {"schemas", value::array(of.schemas)},
                                       {"current-schema-id", of.schemas.back()["schema-id"]},
                                       {"partition-specs", value::array(of.specs)},
                                       {"default-spec-id", of.specs.at(of.default_spec)["spec-id"]},
                                       {"snapshots", value::array(snapshots)},
                                       {"refs", of.refs},
                                       {"properties", properties_json(of.properties)}});
    return value::map({{"metadata", metadata}});
  }

  result<void> create_table(const std::string& name, const value& request) override {
    MOLDAU_TRY(before_call());
    table made{.schemas = {request["schema"]}, .specs = {request["partition-spec"]}, .last_column_id = 100};
    add_properties(made.properties, request["properties"]);
    tables.try_emplace(name, std::move(made));
    return {};
  }

  result<void> update_table(const std::string& name, const value& request) override {
    MOLDAU_TRY(before_call());
    return deliver([this, name, request] { return apply(name, request); });
  }

  result<table_listing> list_tables() override {
    table_listing out{.names = {}, .refusal = listing_refusal};
    for (const auto& [name, one] : tables) {
      if (!listing_refusal) out.names.push_back(name);
    }
    return out;
  }

  result<void> write(const storage_access& /*access*/, const std::string& location, std::string_view bytes) override {
    MOLDAU_TRY(before_call());
    moved_bytes += bytes.size();
    EXPECT_TRUE(files.emplace(location, bytes).second);
    return {};
  }

  result<std::string> read(const storage_access& /*access*/, const std::string& location) override {
    MOLDAU_TRY(before_call());
    moved_bytes += files.at(location).size();
    return files.at(location);
  }

  /// Commits as another writer that changes no row, and optionally expires all earlier snapshots.
  void maintain(const std::string& name, bool expires) {
    if (!tables.contains(name) || tables[name].snapshots.empty()) return;
    table& of = tables[name];
    const value parent = of.snapshots.back();
    const value id = unique_number();
    if (expires) of.snapshots.clear();
    of.snapshots.push_back(value::map({{"snapshot-id", id},
                                       {"parent-snapshot-id", parent["snapshot-id"]},
                                       {"sequence-number", of.last_sequence_number + 1},
                                       {"timestamp-ms", now_ms},
                                       {"manifest-list", parent["manifest-list"]}}));
    of.refs = with_member(of.refs, "main", with_member(of.refs["main"], "snapshot-id", id));
    ++of.last_sequence_number;
  }

  /// Makes the snapshot with this index the head. The properties stay, as they do in Iceberg.
  void roll_back(const std::string& name, std::size_t index) {
    table& of = tables.at(name);
    of.snapshots.resize(index + 1);
    of.refs =
        with_member(of.refs, "main", with_member(of.refs["main"], "snapshot-id", of.snapshots.back()["snapshot-id"]));
  }

  std::vector<manifest_file> manifests(const std::string& name) {
    return decode_manifest_list(files.at(std::string(tables.at(name).snapshots.back()["manifest-list"].text())))
        .value();
  }

  /// The newest snapshot's rows after its equality deletes, each as "a=1 b=x".
  std::multiset<std::string> rows(const std::string& name) {
    std::multiset<std::string> out;
    if (!tables.contains(name) || tables[name].snapshots.empty()) return out;
    std::vector<stored_row> added;
    std::vector<stored_row> deleted;
    for (const manifest_file& manifest : manifests(name)) {
      for (const auto& row : rows_of(manifest)) (manifest.content == 0 ? added : deleted).push_back(row);
    }
    for (const stored_row& row : added) {
      const auto hides = [&](const stored_row& key) {
        for (std::size_t i = 0; i < key.content.map_size(); ++i) {
          if (row.content[key.content.map_key(i).text()] != key.content.map_value(i)) return false;
        }
        const bool is_global = tables[name].specs.at(static_cast<std::size_t>(key.spec_id))["fields"].items().empty();
        return key.sequence_number > row.sequence_number &&
               (is_global || (key.spec_id == row.spec_id && key.partition == row.partition));
      };
      if (std::ranges::none_of(deleted, hides)) out.insert(text_of(tables[name], row.content));
    }
    return out;
  }

  /// "id long required, name string".
  std::string columns(const std::string& name) {
    const table_schema parsed = parse_schema(tables.at(name).schemas.back()).value();
    std::string out;
    for (const field& one : parsed.root.children) {
      out += (out.empty() ? "" : ", ") + one.name + " " + type_name(one) + (one.is_required ? " required" : "");
    }
    return out;
  }

 private:
  struct stored_row {
    std::int64_t sequence_number = 0;
    std::int64_t spec_id = 0;
    value partition;
    value content;
  };

  const std::vector<stored_row>& rows_of(const manifest_file& manifest) {
    const auto [entry, is_new] = manifest_rows_.try_emplace(manifest.location);
    if (!is_new) return entry->second;
    for (const avro_record& one : read_avro_file(files.at(manifest.location)).value()) {
      const value content = json(files.at(std::string(one.at(2)["file_path"].text())));
      EXPECT_EQ(std::ssize(content.items()), one.at(2)["record_count"].integer());
      const std::int64_t sequence_number = one.at(3).is_null() ? manifest.sequence_number : one.at(3).integer();
      EXPECT_GE(sequence_number, manifest.min_sequence_number);
      for (const value& row : content.items()) {
        entry->second.push_back({sequence_number, manifest.spec_id, one.at(2)["partition"], row});
      }
    }
    return entry->second;
  }

  static std::string text_of(const table& of, const value& row) {
    std::string out;
    for (const value& column : of.schemas.back()["fields"].items()) {
      const value& one = row[std::to_string(column["id"].integer())];
      if (one.is_null()) continue;
      out += (out.empty() ? "" : " ") + std::string(column["name"].text()) + "=" +
             (one.kind() == value_kind::string ? std::string(one.text()) : std::to_string(one.integer()));
    }
    return out;
  }

  static bool holds(const table& of, const value& requirement) {
    const std::string_view type = requirement["type"].text();
    if (type == "assert-table-uuid") return requirement["uuid"].text() == of.uuid;
    if (type == "assert-ref-snapshot-id")
      return requirement["snapshot-id"] == of.refs[requirement["ref"].text()]["snapshot-id"];
    if (type == "assert-default-spec-id")
      return requirement["default-spec-id"].integer() == of.specs.at(of.default_spec)["spec-id"].integer();
    if (type == "assert-current-schema-id") return requirement["current-schema-id"] == of.schemas.back()["schema-id"];
    if (type == "assert-last-assigned-field-id")
      return requirement["last-assigned-field-id"].integer() == of.last_column_id;
    return type == "assert-last-assigned-partition-id";
  }

  result<void> apply(const std::string& name, const value& request) {
    if (!tables.contains(name)) return fail(errc::not_found, name);
    table& to = tables[name];
    for (const value& one : request["requirements"].items()) {
      if (!holds(to, one)) return fail(commit_conflict, values::to_json(one));
    }
    for (const value& one : request["updates"].items()) {
      const std::string_view action = one["action"].text();
      if (action == "add-snapshot") {
        EXPECT_GT(one["snapshot"]["sequence-number"].integer(), to.last_sequence_number);
        to.last_sequence_number = one["snapshot"]["sequence-number"].integer();
        to.snapshots.push_back(one["snapshot"]);
      } else if (action == "set-snapshot-ref") {
        to.refs = with_member(to.refs, one["ref-name"].text(), one);
      } else if (action == "add-schema") {
        to.schemas.push_back(one["schema"]);
        to.last_column_id = one["last-column-id"].integer();
      } else if (action == "add-spec" && to.specs.size() == 1) {
        to.specs.push_back(one["spec"]);
      }
      add_properties(to.properties, one["updates"]);
    }
    return {};
  }

  std::map<std::string, std::vector<stored_row>> manifest_rows_;
};

inline connect::settings sink_settings(connect::properties given) {
  given.insert({{"name", "sink"}, {"iceberg.catalog.uri", "http://127.0.0.1:9"}});
  if (!given.contains("iceberg.tables.dynamic-enabled")) given.try_emplace("iceberg.tables", "db.t");
  static const connect::config_definition keys = sink_definition();
  return {keys, std::move(given)};
}

inline services services_of(const std::shared_ptr<fake_lake>& lake) {
  const auto clock = [lake] { return lake->now_ms; };
  return {.tables = lake,
          .files = lake,
          .open_file = [](const parquet_format::schema_node& root, std::string_view,
                          std::optional<int>) -> result<std::unique_ptr<parquet_format::column_file>> {
            return std::make_unique<json_column_file>(root);
          },
          .now_ms = clock,
          .steady_ms = clock,
          .wait_ms = [](std::int64_t) { return true; }};
}

struct running_task {
  running_task(const std::shared_ptr<fake_lake>& lake, const sink_options& options) {
    task.start_with(options, context, services_of(lake));
  }

  connect::test_worker worker;
  connect::sink_context context{worker.host()};
  sink_task task;
};

inline connect::record record_at(std::int32_t partition, std::int64_t offset, value content, value key = {}) {
  return {.topic = "t",
          .key = std::move(key),
          .value = std::move(content),
          .original_topic = "t",
          .original_partition = partition,
          .original_offset = offset};
}

}  // namespace moldau::connectors::iceberg::test
