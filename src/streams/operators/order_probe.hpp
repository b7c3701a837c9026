#pragma once

#include <memory>
#include <optional>
#include <string>

#include "moldau/streams/steps.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/operators/typed_rows.hpp"

namespace moldau::streams {

/// Finds out whether the order of the records matters to an aggregate's function, so that a sum gets no warning about
/// it. For the first records that are out of order, it adds that record and the task's previous one to copies of the
/// aggregate, in both orders.
class order_probe {
 public:
  /// `how` must outlive this object. `values` is the serde of the aggregate's input.
  order_probe(const aggregation& how, const serde_ptr& values)
      : how_(how), previous_(values->make_value()), bytes_(how.value) {}

  void remember(const untyped_record& in) {
    if (is_probing()) previous_->assign(in.value);
  }
  /// Before `late` is added to the aggregate. True also as long as that is unknown.
  [[nodiscard]] bool may_depend_on_order(const void* aggregate, const untyped_record& late);

 private:
  [[nodiscard]] bool is_probing() const;
  /// Whether the two orders give different results; no value if the records can't show that. Without `start`, it begins
  /// with a new aggregate.
  [[nodiscard]] std::optional<bool> compare_orders(const std::optional<std::string>& start, const untyped_record& late,
                                                   const untyped_record& other);
  [[nodiscard]] std::string add_to_copy(const std::optional<std::string>& aggregate, const untyped_record& in);

  const aggregation& how_;
  std::unique_ptr<any_value> previous_;
  value_writer bytes_;
  int probes_ = 0;
  std::optional<bool> depends_on_order_;
};

/// Reports the records that a window's aggregate gets after a later one, if that may matter to its result.
class window_order_check {
 public:
  /// It reports nothing without `values`, the serde of the aggregate's input. The references must outlive this object.
  void init(context& node, const aggregation& how, const serde_ptr& values);
  /// Before the record is added to one of its windows. `aggregate` is null for a new window.
  void check(const void* aggregate, std::int64_t latest_ms, const untyped_record& in) {
    if (probe_ && aggregate != nullptr && !is_checked_) check_existing(aggregate, latest_ms, in);
  }
  void end_record(const untyped_record& in) {
    is_checked_ = false;
    if (probe_) probe_->remember(in);
  }

 private:
  void check_existing(const void* aggregate, std::int64_t latest_ms, const untyped_record& in);

  operator_context* node_ = nullptr;
  std::optional<order_probe> probe_;
  bool is_checked_ = false;
};

}  // namespace moldau::streams
