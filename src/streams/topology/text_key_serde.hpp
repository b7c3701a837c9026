#pragma once

#include <string_view>

#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// In an internal topic, this header says that the key was an integer. It is the last one but for
/// `written_time_header`, and no step sees it.
inline constexpr std::string_view integer_key_header = "moldau.integer";

/// An interpreter's serde for the keys that one step chooses. It writes an integer as its digits, so that it finds its
/// row in a table with text keys. The bytes don't tell the two types apart, so the serde follows the keys that pass
/// through topics, and commits keep the result for the keys in stores. Any thread may call it.
class text_key_serde {
 public:
  virtual ~text_key_serde() = default;
  /// False for the interpreter's other serdes.
  [[nodiscard]] virtual bool may_have_integers() const = 0;
  /// Of a key that it has just written.
  [[nodiscard]] virtual bool is_integer(const void* key) const = 0;
  /// Whether it reads digits as an integer.
  [[nodiscard]] virtual bool has_integers() const = 0;
  virtual void set_integers(bool are_integers) const = 0;
  /// Whether these bytes could be an integer's.
  [[nodiscard]] virtual bool has_digits(bytes_view key) const = 0;

  /// Other text says nothing about the step's digits.
  void follow(bytes_view key, bool was_integer) const {
    if (was_integer != has_integers() && (was_integer || has_digits(key))) set_integers(was_integer);
  }
};

/// Null unless the serde may have integers. The topics of a foreign-key join don't count: one table chooses their keys,
/// and the other writes them.
[[nodiscard]] inline const text_key_serde* find_text_keys(const topology_parts& parts, std::string_view topic,
                                                          const serde_ptr& serde) {
  const auto* const keys = dynamic_cast<const text_key_serde*>(serde.get());
  if (keys == nullptr || !keys->may_have_integers()) return nullptr;
  const auto found = parts.internal_topics.find(topic);
  return found == parts.internal_topics.end() || found->second.partitioned_like.empty() ? keys : nullptr;
}

}  // namespace moldau::streams
