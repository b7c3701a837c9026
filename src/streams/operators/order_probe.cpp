#include "streams/operators/order_probe.hpp"

#include "streams/operators/exceptions.hpp"
#include "streams/operators/producer_jitter.hpp"

namespace moldau::streams {

bool order_probe::is_probing() const {
  constexpr int probes_max = 100;
  return depends_on_order_ != true && probes_ < probes_max;
}

bool order_probe::may_depend_on_order(const void* aggregate, const untyped_record& late) {
  if (!is_probing() || previous_->get() == nullptr) return depends_on_order_.value_or(true);
  ++probes_;
  untyped_record other = late;
  other.value = previous_->get();
  try {
    std::optional<bool> found = compare_orders(std::string(as_text(bytes_.write(aggregate).value())), late, other);
    // An aggregate may ignore both records. Only a new one then tells a maximum from a first value.
    if (!found) found = compare_orders(std::nullopt, late, other);
    if (found) depends_on_order_ = found;
  } catch (...) {
    if (is_broken_invariant()) throw;
    depends_on_order_ = true;
  }
  return depends_on_order_.value_or(true);
}

std::optional<bool> order_probe::compare_orders(const std::optional<std::string>& start, const untyped_record& late,
                                                const untyped_record& other) {
  const std::string with_late = add_to_copy(start, late);
  const std::string with_other = add_to_copy(start, other);
  const std::string with_both = add_to_copy(with_late, other);
  if (with_both != add_to_copy(with_other, late)) return true;
  // Two equal records prove nothing about a last value.
  if (with_both == with_late && with_late == with_other) return std::nullopt;
  return false;
}

std::string order_probe::add_to_copy(const std::optional<std::string>& aggregate, const untyped_record& in) {
  const std::unique_ptr<any_value> copy = how_.value->make_value();
  if (aggregate) {
    read_stored(*copy, as_bytes(*aggregate));
  } else if (how_.begin) {
    how_.begin(*copy);
  }
  how_.add(*copy, in);
  return std::string(as_text(bytes_.write(copy->get()).value()));
}

void window_order_check::init(context& node, const aggregation& how, const serde_ptr& values) {
  node_ = &as_operator_context(node);
  if (values && node_->reports_later_aggregates()) probe_.emplace(how, values);
}

void window_order_check::check_existing(const void* aggregate, std::int64_t latest_ms, const untyped_record& in) {
  const std::int64_t lead_ms = latest_ms - in.timestamp_ms;
  if (lead_ms <= producer_jitter_ms || in.value == nullptr) return;
  is_checked_ = true;
  if (probe_->may_depend_on_order(aggregate, in)) node_->note_later_aggregate(lead_ms);
}

}  // namespace moldau::streams
