#pragma once

#include <string>
#include <string_view>

namespace moldau::console {

/// Looks for a filter's text in the parts of a record, and ignores the case of A to Z. An empty filter is always found.
class text_search {
 public:
  explicit text_search(std::string_view filter);

  /// These two take little memory, however long the data is.
  [[nodiscard]] bool is_in(std::string_view text) const;
  [[nodiscard]] bool is_in_hex_of(std::string_view bytes) const;
  /// Also finds a line as the pages indent it, and text that the JSON has as escapes. The JSON may be invalid.
  [[nodiscard]] bool is_in_json(std::string_view json) const;

 private:
  std::string filter_;
  /// The filter without the white space of JSON's layout; empty if it can't be a part of such a layout.
  std::string compact_;
};

}  // namespace moldau::console
