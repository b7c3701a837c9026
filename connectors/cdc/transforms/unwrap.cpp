#include "cdc/transforms/unwrap.hpp"

#include "cdc/core/options.hpp"

namespace moldau::connectors::cdc {

namespace {

/// Bounds the memory if every record has a schema object of its own.
constexpr std::size_t unwrap_plans_max = 10'000;

}  // namespace

bool is_change_envelope(const record& one) {
  return one.value.kind() == value_kind::structure && one.value.type().name().ends_with(".Envelope") &&
         one.value.type().index_of("after").has_value();
}

config_definition unwrap_transform::definition() {
  return {
      {.name = "delete.tombstone.handling.mode",
       .doc = "What becomes of a delete and its tombstone. Default: tombstone",
       .choices = {"tombstone", "drop", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"},
       .ignores_case = true},
      {.name = "delete.handling.mode",
       .doc = "The older key for deletes",
       .choices = {"drop", "rewrite", "none"},
       .ignores_case = true},
      {.name = "drop.tombstones", .type = config_type::boolean, .doc = "The older key for tombstones"},
      text_key("add.fields", "", "Parts of the envelope to add to the row: op, source.ts_ms, table:new_name"),
      text_key("add.fields.prefix", "__", "Begins the names of those fields"),
      text_key("add.headers", "", "Parts of the envelope to add as headers"),
      text_key("add.headers.prefix", "__", "Begins the names of those headers"),
      text_key("route.by.field", "", "A column whose value is the topic"),
      flag_key("replace.null.with.default", false, "With rewrite, replaces a null by its field's default"),
      {.name = "drop.fields.header.name",
       .doc = "Not supported",
       .check = [](std::string_view text) { return trim(text).empty() ? "" : "Use ReplaceField to drop fields"; }},
  };
}

result<std::vector<unwrap_transform::envelope_part>> unwrap_transform::parse_parts(const settings& with,
                                                                                   const std::string& key) {
  std::vector<envelope_part> out;
  for (const std::string& entry : with.list(key)) {
    std::string_view name = entry;
    std::string_view field = take_until(name, ':');
    if (field.empty() || name.contains(':')) return fatal(key + ": '" + entry + "' isn't field or field:name");
    envelope_part part;
    if (field.contains('.')) part.parent = take_until(field, '.');
    part.field = field;
    const std::string own_name = part.parent.empty() ? part.field : part.parent + "_" + part.field;
    part.name = std::string(with.text(key + ".prefix")) + (name.empty() ? own_name : std::string(name));
    if (part.parent.empty() && field != "op" && field != "ts_ms" && field != "ts_us" && field != "ts_ns") {
      part.parent =
          field == "id" || field == "total_order" || field == "data_collection_order" ? "transaction" : "source";
    }
    out.push_back(std::move(part));
  }
  return out;
}

result<void> unwrap_transform::configure(const settings& with) {
  constexpr std::string_view key = "delete.tombstone.handling.mode";
  if (!with.has(key) && (with.has("delete.handling.mode") || with.has("drop.tombstones"))) {
    deletes_ = delete_mode::drop;
    if (is_set_to(with, "delete.handling.mode", "rewrite")) deletes_ = delete_mode::rewrite;
    if (is_set_to(with, "delete.handling.mode", "none")) deletes_ = delete_mode::null_value;
    keeps_tombstones_ = is_set_to(with, "drop.tombstones", "false");
  } else {
    keeps_tombstones_ = is_set_to(with, key, "rewrite-with-tombstone");
    if (is_set_to(with, key, "drop")) deletes_ = delete_mode::drop;
    if (is_set_to(with, key, "delete-to-tombstone")) deletes_ = delete_mode::tombstone;
    if (is_set_to(with, key, "rewrite") || keeps_tombstones_) deletes_ = delete_mode::rewrite;
  }
  replaces_null_ = with.flag("replace.null.with.default") && deletes_ == delete_mode::rewrite;
  route_field_ = trim(with.text("route.by.field"));
  MOLDAU_TRY_ASSIGN(fields_, parse_parts(with, "add.fields"));
  MOLDAU_TRY_ASSIGN(headers_, parse_parts(with, "add.headers"));
  return {};
}

schema unwrap_transform::envelope_part::schema_in(const schema& envelope) const {
  const auto parent_index = envelope.index_of(parent);
  const schema& holder = parent_index && envelope.field_type(*parent_index).index_of(field)
                             ? envelope.field_type(*parent_index)
                             : envelope;
  const auto index = holder.index_of(field);
  if (!index) return {};
  schema_parts parts = holder.field_type(*index).parts();
  parts.is_optional = true;
  parts.default_value.reset();
  return schema(parts);
}

value unwrap_transform::envelope_part::value_in(const value& envelope) const {
  const value* const found = envelope[parent].find(field);
  return found != nullptr ? *found : envelope[field];
}

result<const unwrap_transform::plan*> unwrap_transform::plan_for(const schema& envelope) {
  if (const auto known = plans_.find(envelope.raw()); known != plans_.end()) return &known->second;
  plan made{.envelope = envelope, .row = {}};
  schema_parts row = envelope.field_type(envelope.index_of("after").value_or(0)).parts();
  if (row.type != schema_type::structure) return bad_data("The envelope's field after is no structure");
  row.is_optional = false;
  const std::size_t column_count = row.fields.size();
  if (deletes_ == delete_mode::rewrite) row.fields.emplace_back("__deleted", schema::string().optional());
  for (const envelope_part& one : fields_) {
    schema type = one.schema_in(envelope);
    if (!type) continue;
    row.fields.emplace_back(one.name, std::move(type));
    made.fields.push_back(&one);
  }
  made.row = schema(row);
  for (std::size_t i = column_count; i < row.fields.size(); ++i) {
    if (made.row.index_of(row.fields[i].first) != i)
      return bad_data("The row already has a field " + row.fields[i].first);
  }
  for (const envelope_part& one : headers_) {
    if (schema type = one.schema_in(envelope)) made.headers.emplace_back(&one, std::move(type));
  }
  if (plans_.size() >= unwrap_plans_max) plans_.clear();
  return &plans_.emplace(envelope.raw(), std::move(made)).first->second;
}

result<std::optional<record>> unwrap_transform::apply(record in) {
  if (in.value.is_null()) {
    if (!keeps_tombstones_) return std::nullopt;
    for (const envelope_part& one : headers_) {
      if (one.field == "op") in.headers.push_back({one.name, schema::string(), "d"});
    }
    return in;
  }
  if (!is_change_envelope(in)) return in;
  const value envelope = std::exchange(in.value, {});
  const bool is_delete = envelope["after"].is_null();
  const value& row = envelope[is_delete ? "before" : "after"];
  // A truncation has neither row, but a delete without its old row still has its key.
  if ((row.is_null() && envelope["op"].text() != "d") || (is_delete && deletes_ == delete_mode::drop))
    return std::nullopt;
  MOLDAU_TRY_ASSIGN(const plan* const how, plan_for(envelope.type()));
  for (const auto& [part, type] : how->headers) in.headers.push_back({part->name, type, part->value_in(envelope)});
  if (!route_field_.empty()) {
    const value* const topic = row.find(route_field_);
    if (topic == nullptr || (!topic->is_null() && topic->kind() != value_kind::string)) {
      return bad_data("route.by.field: the row has no text field " + route_field_);
    }
    if (!trim(topic->text()).empty()) in.topic = topic->text();
  }
  if (is_delete && (deletes_ != delete_mode::rewrite || row.is_null())) {
    in.value_schema = deletes_ == delete_mode::tombstone ? schema() : row.type();
    return in;
  }
  parts_.assign(row.items().begin(), row.items().end());
  for (std::size_t i = 0; replaces_null_ && i < parts_.size(); ++i) {
    if (parts_[i].is_null()) parts_[i] = row.type().field_type(i).default_value().value_or(value());
  }
  if (deletes_ == delete_mode::rewrite) parts_.emplace_back(is_delete ? "true" : "false");
  for (const envelope_part* const part : how->fields) parts_.push_back(part->value_in(envelope));
  in.value_schema = how->row;
  in.value = value::structure(how->row, parts_);
  return in;
}

}  // namespace moldau::connectors::cdc
