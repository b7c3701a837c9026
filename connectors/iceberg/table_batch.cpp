#include "table_batch.hpp"

#include <utility>

#include "common/assert.hpp"
#include "core/values/same_text.hpp"
#include "members.hpp"

namespace moldau::connectors::iceberg {
namespace {

/// The memory of a column's metrics in a file's description.
constexpr std::size_t column_description_bytes = 160;

std::size_t count_columns(const field& of) {
  std::size_t out = 1;
  for (const field& child : of.children) out += count_columns(child);
  return out;
}

std::vector<std::int32_t> partition_source_ids(const partition_spec& spec) {
  std::vector<std::int32_t> out;
  for (const partition_field& one : spec.fields) out.push_back(one.source.id);
  return out;
}

/// Appends one field of a partition, from the value of its source column.
result<void> append_partition_field(std::string& to, const partition_field& by, const std::optional<scalar>& source) {
  const bool is_null = !source || by.transform.kind == transform_kind::always_null;
  to.push_back(is_null ? '\0' : '\1');
  if (is_null) return {};
  const auto transformed = by.transform.apply(by.source, *source);
  if (!transformed) return bad_data("The partition value " + by.output.name + " is beyond the range of its type");
  append_scalar(to, by.output.kind, *transformed);
  return {};
}

/// Reads a column of an encoded key, whose columns are all required.
std::optional<scalar> key_value(const field& columns, const std::string& key, std::int32_t column_id) {
  const char* from = key.data();
  for (const field& column : columns.children) {
    const scalar one = take_scalar(from, column.kind);
    if (column.id == column_id) return one;
  }
  return std::nullopt;
}

/// Searches at any depth. With a `column`, it skips the fields that the column lacks.
bool holds_placeholder(const value& one, const field* column, const sink_options& options) {
  if (options.placeholder.matches(one)) return true;
  if (one.kind() < value_kind::array || one.kind() > value_kind::structure) return false;
  const members given(no_schema(), one);
  if (column != nullptr && column->kind == type_kind::structure && given.is_valid()) {
    for (std::size_t i = 0; i < given.size(); ++i) {
      const field* const child = find_child(*column, given.name(i), options.rules.ignores_case);
      if (child != nullptr && holds_placeholder(given.at(i), child, options)) return true;
    }
    return false;
  }
  const field* const item = column == nullptr || column->children.empty() ? nullptr : &column->children.back();
  for (std::size_t i = 0; i < one.map_size(); ++i) {
    if (holds_placeholder(one.map_value(i), item, options)) return true;
  }
  return std::ranges::any_of(one.items(), [&](const value& each) { return holds_placeholder(each, item, options); });
}

}  // namespace

table_batch::table_batch(const table_client& table, const sink_options& options, replay_guard& replays,
                         table_state state, write_options writing, std::optional<field> key_columns)
    : table_(table),
      options_(options),
      replays_(replays),
      state_(std::move(state)),
      writing_(std::move(writing)),
      encoder_(state_.columns.root, options.rules, partition_source_ids(state_.spec)),
      description_bytes_((count_columns(state_.columns.root) + 1) * column_description_bytes),
      rows_(description_bytes_),
      staged_{.table_uuid = state_.uuid, .metadata_folder = writing_.metadata_folder} {
  state_.snapshot_ids.clear();
  if (key_columns) {
    if (key_decides_partition(state_, *key_columns)) staged_.sole_spec_id = state_.spec.id;
    keys_.emplace(*std::move(key_columns), !options.of_table(table.name).id_columns.empty(),
                  options.rules.ignores_case);
  }
}

std::size_t table_batch::held_bytes() const {
  // The schema takes about as much as two descriptions.
  return rows_.held_bytes() + (data_files_.size() + delete_files_.size() + 2) * description_bytes_;
}

void table_batch::select_partition(const connect::record& one) {
  if (source_.second != one.original_partition || !values::is_same_text(source_.first, one.original_topic)) {
    source_ = {one.original_topic, one.original_partition};
    const auto found = staged_.to.find(source_);
    position_ = found == staged_.to.end() ? nullptr : &found->second;
    if (keys_) {
      unrelated_keys_property_ = "moldau.connect.unrelated-keys." + options_.connector + "." + source_.first;
      has_unrelated_keys_ =
          state_.properties.contains(unrelated_keys_property_) || staged_.properties.contains(unrelated_keys_property_);
    }
  }
}

result<void> table_batch::add(const connect::record& one, const change& what) {
  MOLDAU_CONNECTOR_ASSERT(!is_sealed_ && one.original_offset >= 0);
  select_partition(one);
  if (position_ == nullptr) {
    const source_position stored = position_in(state_.progress, source_);
    MOLDAU_TRY_ASSIGN(std::optional<source_position> next, replays_.admit(table_.name, stored, one));
    if (!next) return {};
    MOLDAU_TRY(buffer(one, what));
    staged_.from[source_] = stored;
    position_ = &(staged_.to[source_] = *std::move(next));
  } else if (one.original_offset < position_->next_offset) {
    // The worker repeats a `put` that has failed.
    return {};
  } else {
    MOLDAU_TRY(buffer(one, what));
  }
  position_->next_offset = one.original_offset + 1;
  position_->last_timestamp_ms = one.timestamp_ms;
  if (position_->missing_until <= position_->next_offset) position_->missing_until = 0;
  return {};
}

result<void> table_batch::buffer(const connect::record& one, const change& what) {
  if (keys_) MOLDAU_TRY(keys_->encode(one, what, key_));
  if (what.is_delete) {
    MOLDAU_CONNECTOR_ASSERT(keys_.has_value());
    if (has_unrelated_keys_ && row_keys::uses_record_key(one, what)) {
      return bad_data(
          "A delete by the record's key could remove the wrong row, because this topic has had records whose key "
          "differs from their id columns. Key the records by those columns, and then remove the table property " +
          unrelated_keys_property_);
    }
    if (holds_placeholder(row_keys::uses_record_key(one, what) ? one.key : *what.row, &keys_->columns(), options_)) {
      return bad_data("The key of the deleted row holds unavailable.value.placeholder");
    }
    return remove(key_);
  }
  if (keys_) MOLDAU_TRY(refuse_placeholders(what));
  MOLDAU_TRY(encoder_.encode(*what.row_type, *what.row, row_, what.is_envelope));
  MOLDAU_TRY(encode_partition());
  if (!keys_) {
    rows_.append(partition_, row_);
    return {};
  }
  // Events with a key report its change as a delete and a create; those without one as an update.
  if (what.previous != nullptr && !members(one.key_schema, one.key).is_valid()) {
    MOLDAU_TRY(keys_->encode_row(what.previous->type(), *what.previous, previous_key_));
    if (previous_key_ != key_) MOLDAU_TRY(keys_->check_old_row(one, what, *what.previous));
    MOLDAU_TRY(remove(previous_key_));
  }
  key_partition_ = has_global_deletes() ? std::string_view() : std::string_view(partition_);
  rows_.upsert(key_, key_partition_, partition_, row_);
  if (!has_unrelated_keys_ && keys_->has_unrelated_key(one, key_)) {
    has_unrelated_keys_ = true;
    staged_.properties[unrelated_keys_property_] = "true";
  }
  return {};
}

result<void> table_batch::refuse_placeholders(const change& what) const {
  const members row(*what.row_type, *what.row);
  for (std::size_t i = 0; i < row.size(); ++i) {
    if (!holds_placeholder(row.at(i), nullptr, options_)) continue;
    const field* const column = find_child(state_.columns.root, row.name(i), options_.rules.ignores_case);
    if (options_.rules.ignores_unknown_fields && (column == nullptr || !holds_placeholder(row.at(i), column, options_)))
      continue;
    return bad_data("The field " + std::string(row.name(i)) + " holds unavailable.value.placeholder, but an upsert " +
                    "replaces the whole row. In PostgreSQL, run ALTER TABLE ... REPLICA IDENTITY FULL");
  }
  return {};
}

result<void> table_batch::encode_partition() {
  partition_.clear();
  for (std::size_t i = 0; i < state_.spec.fields.size(); ++i) {
    const partition_field& by = state_.spec.fields[i];
    const auto source = by.transform.kind == transform_kind::always_null ? std::nullopt : encoder_.watched(i, row_);
    MOLDAU_TRY(append_partition_field(partition_, by, source));
  }
  return {};
}

result<void> table_batch::encode_key_partition(const std::string& key) {
  key_partition_.clear();
  if (has_global_deletes()) return {};
  for (const partition_field& by : state_.spec.fields) {
    MOLDAU_TRY(append_partition_field(key_partition_, by, key_value(keys_->columns(), key, by.source.id)));
  }
  return {};
}

result<void> table_batch::remove(const std::string& key) {
  MOLDAU_TRY(encode_key_partition(key));
  rows_.remove(key, key_partition_);
  return {};
}

result<data_file> table_batch::write_file(const field& root, std::span<const char* const> rows) const {
  MOLDAU_TRY_ASSIGN(encoded_file file, encode_file(root, rows, writing_, table_.with.open_file));
  file.description.location = writing_.data_folder + unique_name() + ".parquet";
  MOLDAU_TRY(table_.with.files->write(state_.storage, file.description.location, file.bytes));
  return std::move(file.description);
}

result<void> table_batch::write_files() {
  if (rows_.is_empty()) return {};
  // Credentials from the catalog may have expired, and files of a stale batch would only be orphans.
  MOLDAU_TRY_ASSIGN(const table_state current, reload(table_, state_.uuid));
  MOLDAU_TRY(check_progress(table_, current, staged_.from));
  state_.storage = current.storage;
  std::vector<data_file> written;
  for (const row_buffer::file_rows& one : rows_.files(writing_.target_file_bytes)) {
    MOLDAU_TRY_ASSIGN(data_file file, write_file(state_.columns.root, one.rows));
    file.partition = one.partition;
    written.push_back(std::move(file));
  }
  if (keys_) {
    std::vector<data_file> deletes;
    for (const auto& [partition, keys] : rows_.keys()) {
      MOLDAU_TRY_ASSIGN(deletes.emplace_back(), write_file(keys_->columns(), keys));
      deletes.back().partition = partition;
    }
    delete_files_ = std::move(deletes);
    // A later delete in this snapshot wouldn't reach these rows.
    is_sealed_ = true;
  }
  std::ranges::move(written, std::back_inserter(data_files_));
  rows_ = row_buffer(description_bytes_);
  return {};
}

result<manifest_file> table_batch::write_manifest(const partition_spec& spec, std::span<const data_file> files,
                                                  std::span<const std::int32_t> equality_ids) {
  MOLDAU_TRY_ASSIGN(encoded_manifest out, encode_manifest(state_.columns, spec, staged_.id, files, equality_ids));
  out.description.location = writing_.metadata_folder + unique_name() + std::string(manifest_suffix);
  MOLDAU_TRY(table_.with.files->write(state_.storage, out.description.location, out.bytes));
  return std::move(out.description);
}

result<void> table_batch::write_manifests() {
  std::vector<manifest_file> manifests;
  if (!data_files_.empty()) {
    MOLDAU_TRY_ASSIGN(manifests.emplace_back(), write_manifest(state_.spec, data_files_, {}));
  }
  if (keys_) {
    MOLDAU_CONNECTOR_ASSERT(!delete_files_.empty() && (staged_.sole_spec_id || state_.unpartitioned_spec_id));
    std::vector<std::int32_t> ids;
    for (const field& column : keys_->columns().children) ids.push_back(column.id);
    const partition_spec unpartitioned{.id = state_.unpartitioned_spec_id.value_or(0)};
    const partition_spec& spec = has_global_deletes() ? unpartitioned : state_.spec;
    MOLDAU_TRY_ASSIGN(manifests.emplace_back(), write_manifest(spec, delete_files_, ids));
  }
  for (const data_file& one : data_files_) staged_.file_bytes += one.size_bytes;
  for (const data_file& one : delete_files_) staged_.file_bytes += one.size_bytes;
  staged_.manifests = std::move(manifests);
  return {};
}

result<void> table_batch::commit() {
  if (is_empty()) return {};
  is_sealed_ = true;
  if (staged_.manifests.empty()) {
    if (rows_.is_empty()) {
      MOLDAU_TRY_ASSIGN(const table_state current, reload(table_, state_.uuid));
      state_.storage = current.storage;
    }
    MOLDAU_TRY(write_files());
    MOLDAU_TRY(write_manifests());
  }
  result<void> done = commit_snapshot(table_, staged_);
  staged_.is_repeated = true;
  if (done) replays_.note_commit(table_.name, staged_.to);
  return done;
}

}  // namespace moldau::connectors::iceberg
