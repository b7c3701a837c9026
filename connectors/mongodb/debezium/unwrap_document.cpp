#include "mongodb/debezium/unwrap_document.hpp"

#include "core/values/common_settings.hpp"
#include "mongodb/bson/to_connect.hpp"
#include "mongodb/debezium/debezium_config.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr std::size_t table_envelopes_max = 1000;
constexpr std::string_view delete_mode_key = "delete.tombstone.handling.mode";

constexpr setting unwrap_settings[] = {
    {"array.encoding", config_type::string, "array",
     "With document, an array becomes a structure with the fields _0, _1 and so on, which may differ in type",
     "array document"},
    {"flatten.struct", config_type::boolean, "false", "Turns nested fields into top-level ones with joined names"},
    {"flatten.struct.delimiter", config_type::string, "_", "Joins those names"},
    {"field.name.adjustment.mode", config_type::string, "none", "Makes names valid for Avro", "none avro avro_unicode"},
    {"sanitize.field.names", config_type::boolean, "false", "The older form of field.name.adjustment.mode=avro"},
    {"delete.tombstone.handling.mode.rewrite-with-id", config_type::boolean, "false",
     "With rewrite, a delete has its _id"},
};

}  // namespace

config_definition unwrap_document::definition() {
  config_definition out = cdc::unwrap_transform::definition();
  declare(out, unwrap_settings);
  return out;
}

result<void> unwrap_document::configure(const settings& with) {
  inference_ = schema_inference(inference_style::debezium, values::common::is_on(with, values::common::typed_values));
  has_arrays_as_documents_ = has_value(with, "array.encoding", "document");
  flattens_ = with.flag("flatten.struct");
  delimiter_ = with.text("flatten.struct.delimiter");
  names_ = with.flag("sanitize.field.names") ? cdc::name_adjustment::avro
                                             : read_name_adjustment(with, "field.name.adjustment.mode");
  adds_id_to_deletes_ = with.flag("delete.tombstone.handling.mode.rewrite-with-id");
  const bool keeps_tombstones = has_value(with, delete_mode_key, "rewrite-with-tombstone");
  marks_deletes_ = keeps_tombstones ||
                   has_value(with, with.has(delete_mode_key) ? delete_mode_key : "delete.handling.mode", "rewrite");
  connect::properties of_rows = with.all();
  if (marks_deletes_) {
    // Here __deleted is a boolean, so this transform adds it itself.
    if (of_rows.erase(std::string(delete_mode_key)) > 0)
      of_rows["drop.tombstones"] = keeps_tombstones ? "false" : "true";
    of_rows["delete.handling.mode"] = "none";
  }
  return rows_.configure(settings({}, std::move(of_rows)));
}

result<std::string> unwrap_document::document_of(const value& envelope, const bson_view& id) const {
  if (!envelope["after"].is_null()) return parse_json_document(envelope["after"].text());
  if (envelope["op"].text() == "d") {
    if (marks_deletes_ && !envelope["before"].is_null()) return parse_json_document(envelope["before"].text());
    return bson_builder().finish();
  }
  // An update without its document shows only the changed fields.
  const value& description = envelope["updateDescription"];
  if (!description["truncatedArrays"].items().empty()) {
    return bad_data(
        "An update shortens an array, which only the whole document can show; set "
        "capture.mode=change_streams_update_full");
  }
  const value& updated = description["updatedFields"];
  MOLDAU_TRY_ASSIGN(const std::string fields, parse_json_document(updated.is_null() ? "{}" : updated.text()));
  bson_builder out;
  const auto add_field = [&](std::string_view path, const bson_view& content) {
    std::string name;
    for (const char letter : path) name += flattens_ && letter == '.' ? delimiter_ : std::string(1, letter);
    out.add(name, content);
  };
  for (const bson_view& one : bson_view::of(fields)) add_field(one.name, one);
  for (const value& removed : description["removedFields"].items()) {
    if (removed.text().contains('\0')) return bad_data("removedFields is malformed");
    add_field(removed.text(), {.type = bson_type::null});
  }
  return with_field(bson_view::of(out.finish()), "_id", id);
}

result<void> unwrap_document::reshape(bson_builder& to, const bson_view& from, const std::string& prefix, bool flattens,
                                      std::set<std::string>& names) const {
  const bool is_list = from.is_array() && !has_arrays_as_documents_;
  for (const bson_view& one : from) {
    const std::string name =
        prefix + (from.is_array() ? "_" + std::string(one.name) : cdc::adjusted_name(one.name, names_, false));
    const bson_type type = one.is_array() && has_arrays_as_documents_ ? bson_type::document : one.type;
    if (flattens && type == bson_type::document) {
      MOLDAU_TRY(reshape(to, one, name + delimiter_, true, names));
      continue;
    }
    if (std::string_view rest = one.bytes; flattens && type == bson_type::regex) {
      bson_builder parts;
      for (const char* part : {"regex", "options"}) parts.add_text(part, take_until(rest, '\0'));
      MOLDAU_TRY(reshape(to, bson_view::of(parts.finish()), name + delimiter_, true, names));
      continue;
    }
    if (!is_list && !names.insert(name).second) return bad_data("Two fields of the document get the name " + name);
    if (one.type == bson_type::code) {
      to.add_text(name, one.text());
    } else if (one.is_document() || one.is_array()) {
      std::set<std::string> inner_names;
      MOLDAU_TRY(reshape(to.open(name, type), one, "", false, inner_names));
      to.close();
    } else {
      to.add(name, one);
    }
  }
  return {};
}

result<value> unwrap_document::to_structure(const bson_view& document, std::string_view name, bool flattens) {
  bson_builder builder;
  std::set<std::string> names;
  MOLDAU_TRY(reshape(builder, document, "", flattens, names));
  const std::string reshaped = builder.finish();
  MOLDAU_TRY_ASSIGN(const schema type, inference_.infer(bson_view::of(reshaped), name));
  return to_value(type, bson_view::of(reshaped), json_mode::simplified);
}

value unwrap_document::table_envelope(const value& envelope, const value& row, bool is_delete) {
  const schema& original = envelope.type();
  if (envelopes_.size() >= table_envelopes_max) envelopes_.clear();
  envelope_pair& known = envelopes_[{original.raw(), row.type().raw()}];
  if (!known.original) {
    schema_parts parts = original.parts();
    for (auto& [name, type] : parts.fields) {
      if (name == "before" || name == "after") type = row.type();
    }
    known = {original, schema(parts)};
  }
  std::vector<value> fields(envelope.items().begin(), envelope.items().end());
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (original.field_name(i) == "before") fields[i] = row;
    if (original.field_name(i) == "after") fields[i] = is_delete ? value() : row;
  }
  return value::structure(known.of_table, fields);
}

result<std::optional<record>> unwrap_document::apply(record in) {
  const bool has_document_key =
      in.key.type() && in.key.type().name().ends_with(".Key") && in.key["id"].kind() == value_kind::string;
  if (!has_document_key || (!in.value.is_null() && !cdc::is_change_envelope(in))) return in;
  MOLDAU_TRY_ASSIGN(const bson_value id, parse_json_value(in.key["id"].text()));
  MOLDAU_TRY_ASSIGN(in.key, to_structure(bson_view::of(with_field({}, "id", id.view())), "", false));
  in.key_schema = in.key.type();
  if (!in.value.is_null()) {
    const bool is_delete = in.value["op"].text() == "d";
    MOLDAU_TRY_ASSIGN(std::string document, document_of(in.value, id.view()));
    if (marks_deletes_) {
      const bson_value flag{bson_type::boolean, std::string(1, is_delete ? '\1' : '\0')};
      document = with_field(bson_view::of(document), "__deleted", flag.view());
      if (adds_id_to_deletes_ && !bson_view::of(document)["_id"]) {
        document = with_field(bson_view::of(document), "_id", id.view());
      }
    }
    std::string_view name = in.value.type().name();
    name.remove_suffix(std::string_view(".Envelope").size());
    MOLDAU_TRY_ASSIGN(const value row,
                      to_structure(bson_view::of(document), cdc::adjusted_name(name, names_, true), flattens_));
    in.value = table_envelope(in.value, row, is_delete && !marks_deletes_);
  }
  MOLDAU_TRY_ASSIGN(std::optional<record> out, rows_.apply(std::move(in)));
  if (out && out->value.is_null()) out->value_schema = {};
  return out;
}

}  // namespace moldau::connectors::mongodb
