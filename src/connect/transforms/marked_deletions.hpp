#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "connect/transforms/batch_transform.hpp"
#include "connect/transforms/tombstones.hpp"
#include "core/values/logical_types.hpp"

/// Some sinks write a deletion as the key's fields and `"__deleted":true`. Transforms rename and mask those fields as
/// they do in rows, and these wrappers keep the record a deletion.
namespace moldau::connect {

inline constexpr std::string_view deletion_marker = "__deleted";
/// The worker adds it to the settings from which it makes the chain of such a sink.
inline constexpr std::string_view marks_deletions_key = "__moldau.marks.deletions";

[[nodiscard]] inline bool is_marked_deletion(const record& one) {
  if (one.value_schema) return false;
  const value& marker = one.value[deletion_marker];
  return marker.kind() == value_kind::boolean && marker.boolean();
}

/// Marks a transformed deletion again, and removes the nulls that stand for the fields outside its key.
inline void restore_deletion(record& one, const value& before) {
  const value row = one.value_schema ? values::to_readable(one.value_schema, one.value) : one.value;
  std::vector<value::entry> entries;
  for (std::size_t i = 0; i < row.map_size(); ++i) {
    if (row.map_value(i).is_null() || row.map_key(i).text() == deletion_marker) continue;
    entries.emplace_back(row.map_key(i), row.map_value(i));
  }
  entries.emplace_back(deletion_marker, true);
  one.value_schema = {};
  one.value = row.kind() == value_kind::map ? value::map(entries) : before;
}

class deletion_keeper : public transform {
 public:
  explicit deletion_keeper(std::unique_ptr<transform> inner) : inner_(std::move(inner)) {}
  result<void> configure(const settings& with) override { return inner_->configure(with); }

  result<std::optional<record>> apply(record in) override {
    if (!is_marked_deletion(in)) return inner_->apply(std::move(in));
    const value before = in.value;
    MOLDAU_TRY_ASSIGN(std::optional<record> out, inner_->apply(std::move(in)));
    if (out) restore_deletion(*out, before);
    return out;
  }

 private:
  std::unique_ptr<transform> inner_;
};

/// For the transforms that take the row out of a change event. Their tombstone would not tell which row is deleted.
class deletion_marking : public transform {
 public:
  explicit deletion_marking(std::unique_ptr<transform> inner) : inner_(std::move(inner)) {}
  result<void> configure(const settings& with) override { return inner_->configure(with); }

  result<std::optional<record>> apply(record in) override {
    const bool deletes = in.value.is_null() || in.value["op"].text() == "d";
    MOLDAU_TRY_ASSIGN(std::optional<record> out, inner_->apply(std::move(in)));
    if (!out || !deletes || !out->value.is_null()) return out;
    out->value_schema = out->key_schema;
    out->value = out->key;
    restore_deletion(*out, value::map({{deletion_marker, true}}));
    return out;
  }

 private:
  std::unique_ptr<transform> inner_;
};

/// For the Sql transform. A deletion lacks the fields that a condition needs, so it gets the query without its WHERE.
class query_deletion_keeper : public batch_transform {
 public:
  using factory = std::function<result<std::unique_ptr<transform>>(std::string_view query)>;

  /// `inner` and the results of `make` are batch transforms.
  query_deletion_keeper(std::unique_ptr<transform> inner, std::string query, factory make)
      : inner_(std::move(inner)), query_(std::move(query)), make_(std::move(make)) {}
  result<void> configure(const settings& with) override { return inner_->configure(with); }
  std::vector<std::string> take_warnings() override { return as_batch(*inner_).take_warnings(); }

  result<std::vector<result<bool>>> apply_all(std::span<record* const> records) override {
    std::vector<record*> rows;
    std::vector<record*> deletions;
    std::vector<value> before;
    for (record* const one : records) {
      const bool is_deletion = is_marked_deletion(*one);
      (is_deletion ? deletions : rows).push_back(one);
      if (is_deletion) before.push_back(one->value);
    }
    if (deletions.empty()) return as_batch(*inner_).apply_all(records);
    if (!unfiltered_) {
      MOLDAU_TRY_ASSIGN(unfiltered_, make_unfiltered());
    }
    MOLDAU_TRY_ASSIGN(const auto row_outcomes, as_batch(*inner_).apply_all(rows));
    MOLDAU_TRY_ASSIGN(const auto deletion_outcomes, as_batch(*unfiltered_).apply_all(deletions));
    std::vector<result<bool>> out;
    std::size_t next = 0;
    for (record* const one : records) {
      if (next == deletions.size() || one != deletions[next]) {
        out.push_back(row_outcomes[out.size() - next]);
        continue;
      }
      restore_deletion(*one, before[next]);
      out.push_back(deletion_outcomes[next++]);
    }
    return out;
  }

 private:
  static batch_transform& as_batch(transform& one) { return dynamic_cast<batch_transform&>(one); }

  /// The text before a WHERE in quotes or parentheses is no valid query, so the first valid one is right.
  [[nodiscard]] result<std::unique_ptr<transform>> make_unfiltered() const {
    for (auto at = find_word(query_, "where"); at != std::string_view::npos; at = find_word(query_, "where", at + 1)) {
      if (auto made = make_(std::string_view(query_).substr(0, at))) return made;
    }
    return make_(query_);
  }

  std::unique_ptr<transform> inner_;
  std::string query_;
  factory make_;
  /// Made at the first deletion, because it has an engine of its own.
  std::unique_ptr<transform> unfiltered_;
};

}  // namespace moldau::connect
