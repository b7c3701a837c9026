#include "mongodb/sink/write_op.hpp"

#include "mongodb/bson/scalars.hpp"

namespace moldau::connectors::mongodb {
namespace {

result<void> add_filter(bson_builder& to, const bson_view& filter) {
  if (!filter.has_fields()) return bad_data("The record has none of the fields that identify its document");
  to.open("q");
  for (const bson_view& one : filter) {
    if (one.name.starts_with('$')) return bad_data("A field that identifies the document begins with $");
    if (one.is_document() || one.type == bson_type::regex) {
      to.open(one.name).add("$eq", one).close();
    } else {
      to.add(one);
    }
  }
  to.close();
  return {};
}

result<write_op> checked_op(write_op::command kind, std::string entry, std::size_t document_bytes) {
  // The server allows a command 16 KiB more than a document.
  if (document_bytes > document_bytes_max || entry.size() > document_bytes_max + 8192) {
    return bad_data("The document has " + std::to_string(entry.size()) + " bytes, more than MongoDB's 16 MB");
  }
  // The server stores 180 levels. Beyond 200 it refuses the whole command instead of the one write.
  if (!is_valid_bson(entry, 190)) return bad_data("The document is nested too deeply");
  return write_op{kind, std::move(entry)};
}

}  // namespace

std::string id_filter(const bson_view& id) {
  return bson_builder().add("_id", id).finish();
}

result<write_op> write_op::insert(const bson_view& document) {
  // In the server's order, so that the document can be compared with a stored one.
  bson_builder out;
  const bson_view id = document["_id"];
  out.add("_id", id ? id : new_object_id().view());
  for (const bson_view& one : document) {
    if (one.name != "_id") out.add(one);
  }
  return checked_op(command::insert, out.finish(), document.bytes.size());
}

result<write_op> write_op::replace(const bson_view& filter, const bson_view& document, bool upserts) {
  // The server would run it as an update.
  if (document.front().name.starts_with('$')) return bad_data("The document's first field begins with $");
  return update(filter, document, upserts);
}

result<write_op> write_op::update(const bson_view& filter, const bson_view& operators, bool upserts) {
  bson_builder out;
  MOLDAU_TRY(add_filter(out, filter));
  out.add("u", operators).add_flag("upsert", upserts);
  return checked_op(command::update, out.finish(), operators.bytes.size());
}

result<write_op> write_op::remove(const bson_view& filter) {
  bson_builder out;
  MOLDAU_TRY(add_filter(out, filter));
  return checked_op(command::remove, out.add_int32("limit", 1).finish(), 0);
}

}  // namespace moldau::connectors::mongodb
