#pragma once

#include "mongodb/bson/bson.hpp"

namespace moldau::connectors::mongodb {

/// One entry of the server's command insert, update or delete. The functions that make one return `bad_data` for a
/// filter without fields, which would match any document. A record's data never acts as an operator.
struct write_op {
  enum class command : std::uint8_t { insert, update, remove };

  command kind;
  std::string entry;

  [[nodiscard]] static result<write_op> insert(const bson_view& document);
  [[nodiscard]] static result<write_op> replace(const bson_view& filter, const bson_view& document, bool upserts);
  [[nodiscard]] static result<write_op> update(const bson_view& filter, const bson_view& operators, bool upserts);
  [[nodiscard]] static result<write_op> remove(const bson_view& filter);
};

/// {_id: id}
[[nodiscard]] std::string id_filter(const bson_view& id);

}  // namespace moldau::connectors::mongodb
