#pragma once

#include <fmt/format.h>

#include <cctype>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/connect/connector.hpp"
#include "moldau/connect/transform.hpp"

/// Wrappers for the transforms of Kafka that would refuse a tombstone or give it a value.
namespace moldau::connect {

/// The position of `word` as a whole name, in any case, or `npos`.
[[nodiscard]] inline std::size_t find_word(std::string_view text, std::string_view word, std::size_t from = 0) {
  const auto is_in_name = [&](std::size_t at) {
    return at < text.size() && (std::isalnum(static_cast<unsigned char>(text[at])) != 0 || text[at] == '_');
  };
  for (std::size_t at = from; at + word.size() <= text.size(); ++at) {
    if (!detail::equals_without_case(text.substr(at, word.size()), word)) continue;
    if ((at == 0 || !is_in_name(at - 1)) && !is_in_name(at + word.size())) return at;
  }
  return std::string_view::npos;
}

class tombstone_bypass : public transform {
 public:
  explicit tombstone_bypass(std::unique_ptr<transform> inner) : inner_(std::move(inner)) {}
  result<void> configure(const settings& with) override { return inner_->configure(with); }

  result<std::optional<record>> apply(record in) override {
    // A null with the schema of a text or a number is an extracted field.
    const bool is_row = !in.value_schema || in.value_schema.type() == schema_type::structure;
    if (in.value.is_null() && is_row) return in;
    return inner_->apply(std::move(in));
  }

 private:
  std::unique_ptr<transform> inner_;
};

/// Lets ValueToKey take a tombstone's new key from its old key.
class tombstone_rekeying : public transform {
 public:
  /// `earlier` has the settings of the transforms before it. They can't change the fields of a tombstone, so a field
  /// that they name may differ between the old key and the rows.
  tombstone_rekeying(std::unique_ptr<transform> inner, std::vector<std::string> fields, std::string earlier)
      : inner_(std::move(inner)), fields_(std::move(fields)), earlier_(std::move(earlier)) {}
  result<void> configure(const settings& with) override { return inner_->configure(with); }

  result<std::optional<record>> apply(record in) override {
    if (!in.value.is_null()) return inner_->apply(std::move(in));
    for (const std::string& name : fields_) {
      if (in.key.find(name) == nullptr) {
        return bad_data(fmt::format(
            "The record is a deletion (a tombstone), and its key has no field {}, so its new key is unknown. Set the "
            "key at the source, as with message.key.columns, or drop deletions with the transform Filter and the "
            "predicate RecordIsTombstone",
            name));
      }
      if (find_word(earlier_, name) != std::string_view::npos) {
        return bad_data(fmt::format(
            "The record is a deletion (a tombstone), and an earlier transform may change the field {}, so its new key "
            "is unknown. Put ValueToKey first, and change the key with a transform of keys",
            name));
      }
    }
    schema value_schema = std::exchange(in.value_schema, in.key_schema);
    in.value = in.key;
    MOLDAU_TRY_ASSIGN(std::optional<record> out, inner_->apply(std::move(in)));
    if (out) {
      out->value_schema = std::move(value_schema);
      out->value = {};
    }
    return out;
  }

 private:
  std::unique_ptr<transform> inner_;
  std::vector<std::string> fields_;
  std::string earlier_;
};

}  // namespace moldau::connect
