#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "connect/converters/lending_converter.hpp"
#include "connect/plugins.hpp"
#include "connect/tasks/errors.hpp"
#include "connect/tasks/mask_check.hpp"

namespace moldau::connect {

class batch_transform;
class json_converter;
class surprise_warnings;

struct chained_record {
  /// Nothing once it is dropped.
  std::optional<record> content;
  handled_record original;
  /// It was dropped by a query's WHERE.
  bool fails_condition = false;
};

/// `transforms=a,b` with their predicates, in that order.
class transform_chain {
 public:
  /// Errors: `errc::invalid_argument`, with the transform that can't be made.
  [[nodiscard]] static result<transform_chain> make(plugins& known, const properties& config);

  [[nodiscard]] bool empty() const { return links_.empty(); }
  /// Nothing if the record was dropped. Errors: `error_handler::run`'s.
  [[nodiscard]] result<std::optional<record>> apply(record in, error_handler& errors, const handled_record& original);
  /// The same with only RegexRouter and Filter, for a record that holds no row.
  [[nodiscard]] result<std::optional<record>> route(record in, error_handler& errors, const handled_record& original);
  /// Whether `apply_all` is much quicker than `apply` for each record.
  [[nodiscard]] bool wants_batches() const { return wants_batches_; }
  [[nodiscard]] result<void> apply_all(std::span<chained_record> records, error_handler& errors);
  /// A task reports a renamed or converted field that it doesn't find at once, and withdraws the note at a match. A
  /// preview can't withdraw a warning, so it defers them to its end.
  void defer_unmatched_fields();
  void report_unmatched_fields(task_status& status);

 private:
  struct link {
    std::string name;
    std::string class_name;
    std::unique_ptr<transform> change;
    /// The same transform, if it has such warnings.
    surprise_warnings* surprises = nullptr;
    /// The same transform, if it takes batches.
    batch_transform* batches = nullptr;
    /// If the transform hides fields.
    std::optional<mask_check> masks;
    /// If it renames or converts fields.
    std::optional<mask_check> changed_fields;
    std::unique_ptr<predicate> only_if;
    bool is_negated = false;
    bool defers_unmatched_fields = false;
    /// Of records that the transform dropped with a reason (drop.hpp).
    std::int64_t dropped_count = 0;
    executor::time_point dropped_logged_at = {};

    [[nodiscard]] result<std::optional<record>> apply(const record& in, const environment& env);
    /// Whether the transform is for this record. A tolerated error of the predicate drops the record.
    [[nodiscard]] result<bool> selects(chained_record& one, error_handler& errors) const;
    [[nodiscard]] result<void> apply_each(std::span<chained_record> records, error_handler& errors);
    [[nodiscard]] result<void> apply_batch(std::span<chained_record> records, error_handler& errors) const;
  };

  std::vector<link> links_;
  bool wants_batches_ = false;
};

/// A converter with where its properties come from: the connector if it names one, else the worker.
struct named_converter {
  std::string class_name;
  std::unique_ptr<converter> by;
  /// The same one, if it needn't copy.
  lending_converter* lender = nullptr;
  std::optional<shared_bytes> held = {};
  /// The same one, while it may write decimals that nobody can read without having been asked to.
  const json_converter* unchecked = nullptr;

  /// Warns once if it has written such a decimal.
  void report_encoded_decimals(task_status& status);

  /// A topic's bytes; nothing: a null. They live until the next call, and no longer than the value.
  [[nodiscard]] result<std::optional<bytes_view>> convert(std::string_view topic, const schema& type, const value& in) {
    if (lender != nullptr) return lender->lend(type, in);
    MOLDAU_TRY_ASSIGN(held, by->to_bytes(topic, type, in));
    if (!held) return std::nullopt;
    return held->view();
  }
};
/// `role` is "key.converter", "value.converter" or "header.converter".
[[nodiscard]] result<named_converter> make_converter(const environment& in, const std::string& role);

/// The properties that begin with `prefix`, without it.
[[nodiscard]] properties with_prefix(const properties& all, std::string_view prefix);

}  // namespace moldau::connect
