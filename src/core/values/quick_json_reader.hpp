#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/values/json_cursor.hpp"
#include "core/values/json_numbers.hpp"

namespace moldau::values {

struct shared_json_names;

/// Builds values from the JSON of ordinary records in one pass. It gives up at errors, byte-order marks, repeated names
/// and deep nesting: nlohmann's parser then reads the text or names its error.
///
/// Keep one reader for a stream of records. It learns the names of their objects, and the maps that have those names
/// share them. A reader belongs to one thread at a time. Its values don't, and may outlive it.
class quick_json_reader {
 public:
  explicit quick_json_reader(json_number_rules numbers) : numbers_(numbers) {}

  /// As `parse_json`, with the same errors.
  [[nodiscard]] result<connect::value> parse(std::string_view text);
  /// Returns nothing if it gives up.
  [[nodiscard]] std::optional<connect::value> read(std::string_view text);

 private:
  /// The expected object at one place of a document. The items of an array have the array's place.
  struct layout {
    /// In an object: the member's name with its quotes.
    std::string quoted_name = {};
    std::shared_ptr<const shared_json_names> names = {};
    std::vector<layout> members = {};
    std::size_t misses = 0;
  };

  // Each of these pushes one value on the stack. `expected` may be null.
  bool read_value(layout* expected, int depth);
  bool read_number();
  bool read_long_number(std::string_view text);
  bool read_string();
  bool read_array(layout* expected, int depth);
  bool read_object(layout* expected, int depth);

  /// Fills in the names of the members from `first` on, which have matched `expected` so far.
  void restore_names(const layout& expected, std::size_t first);
  void learn_names(layout& expected, std::size_t first);
  void replace_top(std::size_t first, connect::value with);

  json_number_rules numbers_;
  json_cursor in_;
  /// The items, names and members of all open arrays and objects, the innermost last. An expected name is a null.
  std::vector<connect::value> stack_;
  std::string unescaped_;
  layout root_;
  std::size_t learned_bytes_ = 0;
};

}  // namespace moldau::values
