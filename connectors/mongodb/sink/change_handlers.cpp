#include "mongodb/sink/change_handlers.hpp"

#include "core/values/placeholder.hpp"
#include "mongodb/bson/json.hpp"
#include "mongodb/bson/scalars.hpp"
#include "mongodb/source/dotted_names.hpp"

namespace moldau::connectors::mongodb {
namespace {

result<void> add_op(record_writes& into, result<write_op> op) {
  if (!op) return std::unexpected(op.error());
  into.ops.push_back(*std::move(op));
  return {};
}

result<void> add_replacement(record_writes& into, const bson_view& filter, const bson_view& document, bool upserts,
                             bool removes_nulls) {
  if (!removes_nulls) return add_op(into, write_op::replace(filter, document, upserts));
  return add_op(into, write_op::replace(filter, bson_view::of(without_nulls(document)), upserts));
}

result<void> add_partial_update(record_writes& into, const bson_view& filter, const bson_view& updated,
                                const bson_view& description, bool removes_nulls, bool upserts = false) {
  if (!updated.is_document()) return bad_data("An update event has neither the document nor updatedFields");
  if (has_dotted_name(description["disambiguatedPaths"])) {
    return bad_data(
        "An updated field has a dot in its name; set the source's change.stream.full.document=updateLookup");
  }
  // Each by itself, since one update can't both shorten an array and change one of its items.
  for (const bson_view& one : description["truncatedArrays"]) {
    const bson_view size = one["newSize"] ? one["newSize"] : one["size"];
    if (!size.is_integer() || one["field"].text().contains('\0')) return bad_data("truncatedArrays is malformed");
    bson_builder operators;
    operators.open("$push").open(one["field"].text()).open("$each", bson_type::array).close().add("$slice", size);
    MOLDAU_TRY(add_op(into, write_op::update(filter, bson_view::of(operators.finish()), false)));
  }
  const std::string kept = removes_nulls ? without_nulls(updated) : std::string(updated.bytes);
  bson_builder removed;
  for (const bson_view& one : description["removedFields"]) {
    if (!one.is_string() || one.text().contains('\0')) return bad_data("removedFields is malformed");
    removed.add_text(one.text(), "");
  }
  for (const bson_view& one : updated) {
    if (removes_nulls && one.is_null()) removed.add_text(one.name, "");
  }
  const std::string unset = removed.finish();
  bson_builder operators;
  if (bson_view::of(kept).has_fields()) operators.add("$set", bson_view::of(kept));
  if (bson_view::of(unset).has_fields()) operators.add("$unset", bson_view::of(unset));
  const std::string update = operators.finish();
  // An update without operators would replace the document by an empty one.
  if (!bson_view::of(update).has_fields()) return {};
  return add_op(into, write_op::update(filter, bson_view::of(update), upserts));
}

result<void> apply_document_envelope(const bson_view& key, const bson_view& envelope, bool removes_nulls,
                                     record_writes& into) {
  if (!key["id"].is_string()) return bad_data("The key of Debezium's event needs the field id, as JSON text");
  MOLDAU_TRY_ASSIGN(const bson_value id, parse_json_value(key["id"].text()));
  const std::string filter = id_filter(id.view());
  if (envelope["op"].text() == "d") return add_op(into, write_op::remove(bson_view::of(filter)));
  if (envelope["after"].is_string()) {
    MOLDAU_TRY_ASSIGN(const std::string document, parse_json_document(envelope["after"].text()));
    // The key's JSON has lost the type of an integer id.
    const bson_view own_id = bson_view::of(document)["_id"];
    return add_replacement(into, bson_view::of(own_id ? id_filter(own_id) : filter), bson_view::of(document), true,
                           removes_nulls);
  }
  const bson_view description = envelope["updateDescription"];
  if (!description["updatedFields"].is_string()) {
    return bad_data(
        "Debezium's event has neither after nor updateDescription; the patch of Debezium 1 isn't supported");
  }
  MOLDAU_TRY_ASSIGN(const std::string updated, parse_json_document(description["updatedFields"].text()));
  return add_partial_update(into, bson_view::of(filter), bson_view::of(updated), description, removes_nulls);
}

/// Enough of a column to compare it with the forms of Debezium's placeholder.
value placeholder_candidate(const bson_view& from) {
  if (from.is_string()) return value(from.text());
  if (from.type == bson_type::binary) return value::bytes(as_bytes(from.binary()));
  if (!from.has_fields()) return value(from.integer());
  std::vector<value> items;
  std::vector<value::entry> entries;
  for (const bson_view& one : from) entries.emplace_back(one.name, items.emplace_back(placeholder_candidate(one)));
  return from.is_array() ? value::array(items) : value::map(entries);
}

result<void> apply_table_envelope(const bson_view& key, const bson_view& envelope, bool removes_nulls,
                                  record_writes& into) {
  const std::string_view operation = envelope["op"].text();
  std::string filter(envelope["before"].is_document() ? envelope["before"].bytes : "");
  if (key.has_fields()) {
    filter = id_filter(key);
  } else if (operation == "c" || operation == "r") {
    filter = id_filter(new_object_id().view());
  }
  if (operation == "d") return add_op(into, write_op::remove(bson_view::of(filter)));
  if (!envelope["after"].is_document()) return bad_data("Debezium's event has no row in after");
  const bson_view id = bson_view::of(filter)["_id"];
  bson_builder document;
  if (id) document.add(id);
  static const values::value_placeholder placeholder(values::default_placeholder);
  std::string_view unavailable;
  bool has_dotted_column = false;
  for (const bson_view& column : envelope["after"]) {
    if (key[column.name]) continue;
    if (id && column.name == "_id") return bad_data("The row has a column _id that isn't in its key");
    if (is_unavailable(column, placeholder)) {
      unavailable = column.name;
      continue;
    }
    has_dotted_column = has_dotted_column || column.name.contains('.');
    document.add(column);
  }
  const std::string row = document.finish();
  if (unavailable.empty()) return add_replacement(into, bson_view::of(filter), bson_view::of(row), true, removes_nulls);
  if (operation != "u" || has_dotted_column) {
    return bad_data("The column " + std::string(unavailable) +
                    " has Debezium's placeholder instead of its value; set the table's REPLICA IDENTITY to FULL");
  }
  const std::string columns = id ? with_field(bson_view::of(row), "_id", {}) : row;
  return add_partial_update(into, bson_view::of(filter), bson_view::of(columns), {}, removes_nulls, true);
}

/// The source's default schema has the event's documents as JSON text.
result<std::string> with_parsed_documents(const bson_view& from) {
  bson_builder out;
  for (const bson_view& one : from) {
    std::string document;
    if (one.name == "updateDescription" && one.is_document()) {
      MOLDAU_TRY_ASSIGN(document, with_parsed_documents(one));
    } else if (one.is_string() && (one.name == "documentKey" || one.name == "fullDocument" ||
                                   one.name == "updatedFields" || one.name == "disambiguatedPaths")) {
      MOLDAU_TRY_ASSIGN(document, parse_json_document(one.text()));
    }
    out.add(one.name, document.empty() ? one : bson_view::of(document));
  }
  return out.finish();
}

}  // namespace

bool is_unavailable(const bson_view& column, const values::value_placeholder& placeholder) {
  return !placeholder.text().empty() && column.bytes.size() >= placeholder.text().size() &&
         column.bytes.size() < 1000 && placeholder.matches(placeholder_candidate(column));
}

result<void> apply_change_event(const bson_view& event, bool removes_nulls, record_writes& into) {
  const std::string_view operation = event["operationType"].text();
  if (operation.empty()) return bad_data("The record isn't a change event: it has no operationType");
  if (operation != "insert" && operation != "replace" && operation != "update" && operation != "delete") {
    into.ignored_event = operation;
    return {};
  }
  const bson_view key = event["documentKey"];
  if (key.is_string()) {
    MOLDAU_TRY_ASSIGN(const std::string parsed, with_parsed_documents(event));
    return apply_change_event(bson_view::of(parsed), removes_nulls, into);
  }
  const bson_view document = event["fullDocument"];
  if (!key.is_document()) return bad_data("The change event's documentKey isn't a document");
  if (operation == "delete") return add_op(into, write_op::remove(key));
  if (document.is_document()) return add_replacement(into, key, document, operation != "update", removes_nulls);
  if (operation != "update" || !document.is_null()) return bad_data("The change event's fullDocument isn't a document");
  const bson_view description = event["updateDescription"];
  return add_partial_update(into, key, description["updatedFields"], description, removes_nulls);
}

result<void> apply_debezium_event(const bson_view& key, const bson_view& envelope, const topic_options& options,
                                  record_writes& into) {
  if (!envelope.has_fields() || (!envelope["op"] && envelope["ddl"])) return {};
  const std::string_view operation = envelope["op"].text();
  if (operation != "c" && operation != "r" && operation != "u" && operation != "d") {
    return bad_data("The record isn't Debezium's envelope with the op c, r, u or d");
  }
  const auto apply =
      options.handler == change_handler::debezium_mongodb ? apply_document_envelope : apply_table_envelope;
  return apply(key, envelope, options.handler_removes_nulls, into);
}

}  // namespace moldau::connectors::mongodb
