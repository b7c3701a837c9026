#include "sql/query/topic_layout.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

#include "core/values/change_event.hpp"
#include "core/values/field_path.hpp"
#include "moldau/connect/utf8.hpp"
#include "sql/query/enum_census.hpp"
#include "sql/query/inference.hpp"
#include "sql/query/latest_rules.hpp"
#include "sql/query/partition_reader.hpp"
#include "sql/query/source_type_census.hpp"
#include "sql/query/table_versions.hpp"
#include "sql/query/view_table.hpp"
#include "sql/records/schema_history.hpp"

namespace moldau::sql {
namespace {

/// The sampled partitions share these limits. Each applies to both ends.
constexpr std::int64_t sample_records = 4000;
constexpr std::size_t sample_bytes = std::size_t{8} << 20U;
constexpr std::size_t sample_partitions_max = 32;

constexpr std::array<std::string_view, 7> record_column_names = {"_partition", "_offset", "_timestamp", "_key",
                                                                 "_headers",   "_value",  "_record"};

/// Keeps the facts that the sample and the schemas have about a declared field.
column inherit_facts(column declared, std::span<const column> inferred) {
  auto known = std::ranges::find(inferred, declared.name, &column::field);
  if (known == inferred.end())
    known =
        std::ranges::find(inferred, fold_case(declared.name), [](const column& one) { return fold_case(one.field); });
  if (known == inferred.end()) return declared;
  declared.field = known->field;
  declared.default_value = known->default_value;
  declared.may_be_backfilled = known->may_be_backfilled;
  declared.history = known->history;
  if (declared.kind == type_kind::text && known->kind == type_kind::text) {
    declared.content = known->content;
    declared.number_scale = known->number_scale;
  }
  // The items of a list have no name of their own.
  if (declared.kind == type_kind::list && known->kind == type_kind::list)
    declared.children[0].name = known->children[0].field;
  for (column& child : declared.children) child = inherit_facts(std::move(child), known->children);
  return declared;
}

/// The forms of the sampled keys, or of the values.
struct seen_forms {
  bool has_bytes = false;
  bool has_registry = false;
  bool needs_decoding = false;
  /// Of Avro and Protobuf, whose records are read through the other versions.
  std::set<std::int32_t> versioned_ids = {};

  void add(records::form form) {
    using enum records::form;
    has_bytes |= form == bytes;
    has_registry |= records::needs_registry(form);
    needs_decoding |= form != detect && form != json && form != text && form != bytes;
  }
  void add(const records::decoded& one) {
    add(one.form);
    if (one.form == records::form::avro || one.form == records::form::protobuf) versioned_ids.insert(*one.schema_id);
  }
  [[nodiscard]] column raw_column() const { return {.kind = has_bytes ? type_kind::bytes : type_kind::text}; }
};

/// The topic's subject may have another name, or be forbidden. Returns whether the sampled records are affected.
result<bool> complete_history(records::reader_options& of, const std::string& topic,
                              const std::set<std::int32_t>& seen_ids) {
  if (seen_ids.empty()) return false;
  MOLDAU_TRY_ASSIGN(const std::vector<std::int32_t> known, of.history->ids());
  if (std::ranges::all_of(seen_ids, [&](std::int32_t id) { return std::ranges::count(known, id) > 0; })) return false;
  of.history = records::make_topic_history(of, topic, {seen_ids.begin(), seen_ids.end()});
  return !known.empty() || seen_ids.size() > 1;
}

class sampler {
 public:
  /// `readers` has only the options for keys and values.
  sampler(read_context& context, std::string topic, topic_layout readers)
      : context_(context),
        topic_(std::move(topic)),
        layout_(std::move(readers)),
        key_reader_(layout_.keys),
        value_reader_(layout_.values) {
    key_forms_.add(layout_.keys.form);
    value_forms_.add(layout_.values.form);
  }

  result<void> add_samples(std::span<const offset_range> ranges) {
    std::vector<offset_range> filled(ranges.begin(), ranges.end());
    std::erase_if(filled, [](const offset_range& range) { return range.size() == 0; });
    for (const offset_range& range : filled) unsampled_offsets_ += range.size();
    const bool takes_all = context_.options().samples_all;
    const std::size_t count = takes_all ? 0 : std::min(filled.size(), sample_partitions_max);
    for (std::size_t i = 0; i < count; ++i) MOLDAU_TRY(add_both_ends(filled[i * filled.size() / count], count));
    for (const offset_range& range : takes_all ? filled : context_.more_samples()) {
      if (range.partition.topic == topic_) context_.add_progress(0, range.size());
    }
    for (const offset_range& range : takes_all ? filled : context_.more_samples()) {
      if (range.partition.topic == topic_) MOLDAU_TRY(add_range(range));
    }
    return {};
  }

  /// The readers' options, if the sample has met versions that their histories lack. The sample must then be repeated.
  result<std::optional<topic_layout>> complete_histories() {
    MOLDAU_TRY_ASSIGN(const bool has_new_keys, complete_history(layout_.keys, topic_, key_forms_.versioned_ids));
    MOLDAU_TRY_ASSIGN(const bool has_new_values, complete_history(layout_.values, topic_, value_forms_.versioned_ids));
    return has_new_keys || has_new_values ? std::optional(layout_) : std::nullopt;
  }

  result<void> add_range(const offset_range& range) {
    unsampled_offsets_ -= range.size();
    return for_each_record(context_, range, [&](const record_view& record) { return add_record(record); });
  }

  result<void> add_both_ends(offset_range range, std::size_t partitions) {
    std::int64_t count = 0;
    std::size_t bytes = 0;
    for (partition_reader head(context_, range);
         count < sample_records / static_cast<std::int64_t>(partitions) && bytes < sample_bytes / partitions; ++count) {
      MOLDAU_TRY_ASSIGN(const record_view* const record, head.next());
      unsampled_offsets_ -= record == nullptr ? range.size() : record->offset + 1 - range.begin;
      if (record == nullptr) return {};
      MOLDAU_TRY(add_record(*record));
      bytes += record->value.value_or(bytes_view()).size();
      range.begin = record->offset + 1;
    }
    range.begin = std::max(range.begin, range.end - count);
    return add_range(range);
  }

  /// Adds the versions that the sample may have missed. The subject may have another name or be forbidden, and an empty
  /// topic may have no registry. None of that is an error: a record with an unexpected field is still noticed.
  void add_registered_schemas() {
    if (!layout_.values.history || (sampled_records_ > 0 && !value_forms_.has_registry)) return;
    for (const std::int32_t id : value_forms_.versioned_ids) {
      const auto names = layout_.values.history->find_record_names(id);
      if (names) schema_names_.insert(names->begin(), names->end());
    }
    for (const std::int32_t id : layout_.values.history->ids().value_or(std::vector<std::int32_t>())) {
      connect::schema schema = value_reader_.fields_by_id(id).value_or(connect::schema());
      // Protobuf records may hold another message than the schema's first.
      if (!schema || (sampled_records_ > 0 && !schema_names_.contains(schema.name()))) continue;
      if (has_changes_) schema = values::find_field_type(schema, "after");
      if (!schema || schema.type() != connect::schema_type::structure) continue;
      rows_.add_schema(schema);
      source_types_.add_schema(schema);
    }
  }

  topic_layout finish() && {
    if (!has_rows_ && !bytes_reason_.empty()) {
      context_.warn_once(fmt::format("the values of '{}' are read as bytes, unless --value-type names their type: {}",
                                     topic_, bytes_reason_));
    }
    unique_names reserved;
    for (const std::string_view name : record_column_names) reserved.add(std::string(name));
    if (has_changes_) reserved.add("_operation");
    const auto add = [&](column_source source, const char* name, column added) {
      added.name = name;
      layout_.add(source, std::move(added));
    };
    if (unsampled_offsets_ > 0) {
      const std::uint64_t average_bytes = (sampled_bytes_ / std::max<std::uint64_t>(sampled_records_, 1)) + 1;
      layout_.unsampled_bytes =
          std::min<std::uint64_t>(static_cast<std::uint64_t>(unsampled_offsets_), UINT32_MAX) * average_bytes;
    }
    layout_.has_inferred_fields = has_rows_ && value_forms_.versioned_ids.empty();
    layout_.decodes_keys = key_forms_.needs_decoding;
    layout_.decodes_values = value_forms_.needs_decoding;
    add(column_source::partition, "_partition", {.kind = type_kind::integer});
    add(column_source::offset, "_offset", {.kind = type_kind::integer});
    add(column_source::timestamp, "_timestamp", {.kind = type_kind::instant});
    column raw_key = key_forms_.raw_column();
    raw_key.content = key_texts_.content();
    raw_key.number_scale = key_texts_.plain_scale();
    add(column_source::key, "_key", layout_.decodes_keys ? keys_.to_column() : raw_key);
    if (has_changes_) add(column_source::operation, "_operation", {});
    if (column row = rows_.to_column(reserved); row.kind == type_kind::structure) {
      versions_.find_histories(row.children);
      for (column& field : row.children) {
        enums_.describe(field);
        source_types_.describe(field);
        layout_.add(column_source::field, std::move(field));
      }
    }
    column header = header_forms_.raw_column();
    header.is_header = header_forms_.has_bytes;
    add(column_source::headers, "_headers", {.kind = type_kind::map, .children = {column{}, header}});
    const column decoded = has_rows_ ? column{.kind = type_kind::json} : scalars_.to_column();
    add(column_source::value, "_value", layout_.decodes_values ? decoded : value_forms_.raw_column());
    if (column key = keys_.to_column(); has_changes_ && !layout_.decodes_keys && key.kind == type_kind::structure)
      layout_.key_fields = std::move(key.children);
    return std::move(layout_);
  }

 private:
  /// Ignores bad records: the scan reports those that the query needs.
  result<void> add_record(const record_view& record) {
    note_view_header(record, topic_, layout_);
    enums_.note_headers(record.headers);
    ++sampled_records_;
    sampled_bytes_ += record.value.value_or(bytes_view()).size();
    for (const header_view& header : record.headers) {
      header_forms_.has_bytes |= header.value && !connect::is_utf8(as_text(*header.value));
    }
    if (!is_null_key(record)) add_key(record);
    const auto value = value_reader_.read_fields(record);
    const auto& is_bad_sample = context_.options().is_bad_sample;
    if (value && !(is_bad_sample && is_bad_sample(topic_, value->content))) add_value(*value, record.timestamp_ms);
    if (value || value.error().code == errc::invalid_record) return {};
    return fail(
        errc::unknown_server_error,
        fmt::format("the values of '{}' seem to need a schema registry: {}\n  --schema-registry sets its address, "
                    "and --value-type bytes reads them without it",
                    topic_, value.error().message));
  }

  void add_key(const record_view& record) {
    auto key = key_reader_.read_fields(record);
    if (!key && key.error().code != errc::invalid_record && layout_.keys.form == records::form::detect &&
        !key_forms_.has_registry) {
      // Binary keys can look like a schema id, and most queries don't need the key.
      context_.warn_once(fmt::format("the keys of '{}' are read as bytes, unless --key-type names their type: {}",
                                     topic_, key.error().message));
      layout_.keys.form = records::form::bytes;
      key_reader_ = records::reader(layout_.keys);
      key = key_reader_.read_fields(record);
    }
    if (!key) return;
    key_forms_.add(*key);
    key_texts_.add(as_text(record.key.value_or(bytes_view())));
    keys_.add(key->content.schema, key->content.value);
  }

  void add_value(const records::decoded& value, std::int64_t timestamp_ms) {
    value_forms_.add(value);
    if (value.form == records::form::bytes && bytes_reason_.empty()) bytes_reason_ = value.note;
    const auto& [schema, content] = value.content;
    if (!has_fields(content)) return scalars_.add(schema, content);
    has_rows_ = true;
    has_changes_ |= values::is_change_event(content);
    if (schema && !schema_names_.contains(schema.name())) schema_names_.emplace(schema.name());
    if (!schema.is(last_schema_)) has_captured_schema_ = records::is_captured_shape(last_schema_ = schema);
    if (has_changes_ || has_captured_schema_) rows_.mark_captured();
    const auto change = values::read_row(value.content);
    if (!change || !has_fields(change->row.value)) return;
    rows_.add(change->row.schema, change->row.value);
    enums_.add(change->row.value, content["source"]["connector"].text() == "postgresql");
    if (change->operation == values::row_operation::remove) return;
    source_types_.add(change->row.value, timestamp_ms);
    if (has_captured_schema_ || values::is_change_event(content))
      versions_.add(content["source"], change->row.value, timestamp_ms);
  }

  read_context& context_;
  std::string topic_;
  topic_layout layout_;
  records::reader key_reader_;
  records::reader value_reader_;
  seen_forms key_forms_;
  seen_forms value_forms_;
  seen_forms header_forms_;
  type_inference keys_;
  text_census key_texts_;
  type_inference rows_;
  type_inference scalars_;
  table_versions versions_;
  enum_census enums_;
  source_type_census source_types_;
  std::set<std::string, std::less<>> schema_names_;
  /// For example, the registry doesn't know the id with which a value begins.
  std::string bytes_reason_;
  connect::schema last_schema_;
  std::int64_t unsampled_offsets_ = 0;
  std::uint64_t sampled_records_ = 0;
  std::uint64_t sampled_bytes_ = 0;
  bool has_rows_ = false;
  bool has_changes_ = false;
  bool has_captured_schema_ = false;
};

}  // namespace

void topic_layout::add(column_source source, column added) {
  sources.push_back(source);
  columns.push_back(std::move(added));
}

std::span<const column> topic_layout::fields() const {
  const auto first = columns.begin() + (std::ranges::find(sources, column_source::field) - sources.begin());
  return {first, first + std::ranges::count(sources, column_source::field)};
}

result<topic_layout> declare_fields(const topic_layout& inferred, std::span<const column> fields) {
  std::vector<column> declared;
  bool adds_operation = false;
  for (const column& field : fields) {
    const std::string name = fold_case(field.name);
    // An empty topic doesn't show that it is for change events.
    if (name == "_operation") {
      adds_operation = std::ranges::count(inferred.sources, column_source::operation) == 0;
    } else if (std::ranges::count(record_column_names, name) > 0) {
      return fail(errc::invalid_request, fmt::format("{} can't be declared, because every topic has that column; "
                                                     "key_type and value_type name the types of keys and values",
                                                     field.name));
    } else {
      declared.push_back(inherit_facts(field, inferred.fields()));
    }
  }
  topic_layout out = inferred;
  out.columns.clear();
  out.sources.clear();
  out.has_inferred_fields = false;
  for (std::size_t i = 0; i < inferred.columns.size(); ++i) {
    if (inferred.sources[i] == column_source::headers) {
      if (adds_operation) out.add(column_source::operation, {.name = "_operation"});
      for (const column& field : declared) out.add(column_source::field, field);
    }
    if (inferred.sources[i] != column_source::field) out.add(inferred.sources[i], inferred.columns[i]);
  }
  return out;
}

void add_record_column(topic_layout& to) {
  const auto part = [](const char* name, type_kind kind, std::vector<column> children = {}) {
    return column{.name = name, .kind = kind, .children = std::move(children), .field = name};
  };
  // The headers' names and values alternate in their list.
  to.add(column_source::record,
         part("_record", type_kind::structure,
              {part("timestamp", type_kind::integer), part("key", type_kind::bytes), part("value", type_kind::bytes),
               part("headers", type_kind::list, {part("item", type_kind::bytes)})}));
}

result<topic_layout> infer_layout(read_context& context, std::span<const offset_range> ranges, records::form key_form,
                                  records::form value_form) {
  const std::string& topic = ranges.front().partition.topic;
  const auto& registry = context.options().registry;
  topic_layout readers{.keys = {.is_key = true, .form = records::form_for_topic(topic, key_form), .registry = registry},
                       .values = {.form = records::form_for_topic(topic, value_form), .registry = registry}};
  readers.keys.history = records::make_topic_history(readers.keys, topic);
  readers.values.history = records::make_topic_history(readers.values, topic);
  std::optional<sampler> sample(std::in_place, context, topic, std::move(readers));
  MOLDAU_TRY(sample->add_samples(ranges));
  MOLDAU_TRY_ASSIGN(std::optional<topic_layout> completed, sample->complete_histories());
  if (completed) MOLDAU_TRY(sample.emplace(context, topic, *std::move(completed)).add_samples(ranges));
  sample->add_registered_schemas();
  return std::move(*sample).finish();
}

}  // namespace moldau::sql
