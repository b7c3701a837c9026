#pragma once

#include <map>
#include <string>

#include "moldau/connect/value.hpp"

namespace moldau::connectors::search {

/// A field or an object in a mapping.
struct mapped_field {
  /// As the cluster has it, or null for a field that it doesn't know yet.
  connect::value definition;
  std::string type;
  /// The JSON for a new field that isn't an object.
  std::string wanted;
  /// Whether a new member would be indexed. `dynamic` and `enabled` can prevent that.
  bool is_open = true;
  std::map<std::string, mapped_field, std::less<>> members;
};

/// Compares documents with the mapping of an index. The cluster would guess a new field's type from its first value,
/// and would then round or refuse later ones.
class index_fields {
 public:
  struct findings {
    /// The body of a request that maps the document's new fields; empty if it has none.
    std::string additions;
    /// By field: why queries don't see its value as the document has it.
    std::map<std::string, std::string> losses;
  };

  /// `mapping` is null if it is unknown. Nothing is found then.
  explicit index_fields(const connect::value& mapping = {});

  [[nodiscard]] const connect::value& mapping() const { return root_.definition; }
  /// `type` may be none. Fields that one of the user's dynamic templates covers are left to it.
  [[nodiscard]] findings compare(const connect::schema& type, const connect::value& document,
                                 bool has_compact_maps) const;

 private:
  mapped_field root_;
};

}  // namespace moldau::connectors::search
