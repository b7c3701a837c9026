#include "streams/operators/order_probe.hpp"

#include "streams/runtime/task/failures.hpp"

namespace moldau::streams {

bool order_probe::may_depend_on_order(const void* aggregate, const untyped_record& late) {
  constexpr int probes_max = 100;
  if (depends_on_order_ == true || previous_->get() == nullptr || probes_ == probes_max)
    return depends_on_order_.value_or(true);
  ++probes_;
  untyped_record other = late;
  other.value = previous_->get();
  try {
    const std::string start(as_text(bytes_.write(aggregate).value()));
    const std::string with_late = add_to_copy(start, late);
    const std::string with_other = add_to_copy(start, other);
    const std::string with_both = add_to_copy(with_late, other);
    if (with_both != add_to_copy(with_other, late)) {
      depends_on_order_ = true;
    } else if (with_both != with_late || with_late != with_other) {
      // Two equal records prove nothing about a last value.
      depends_on_order_ = false;
    }
  } catch (...) {
    if (is_broken_invariant()) throw;
    depends_on_order_ = true;
  }
  return depends_on_order_.value_or(true);
}

std::string order_probe::add_to_copy(const std::string& aggregate, const untyped_record& in) {
  read_stored(*copy_, as_bytes(aggregate));
  how_.add(*copy_, in);
  return std::string(as_text(bytes_.write(copy_->get()).value()));
}

}  // namespace moldau::streams
