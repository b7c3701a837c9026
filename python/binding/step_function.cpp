#include "python/binding/step_function.hpp"

#include <fmt/format.h>

#include "python/binding/json_text.hpp"

namespace moldau::python {
namespace {

using json_text = std::optional<std::string_view>;

json_text find_field(const step_function& of, const void* value) {
  if (of.operation == native_operation::none || value == nullptr) return std::nullopt;
  json_text found = datum_at(value).plain_json();
  for (const std::string& name : of.path) {
    if (found) found = find_member(*found, name);
  }
  return found;
}

bool is_json_word(std::string_view json) {
  return json == "true" || json == "false" || json == "null";
}

std::optional<int> compare_json(std::string_view one, std::string_view other) {
  if (const auto text = plain_string(one), other_text = plain_string(other); text && other_text) {
    return text->compare(*other_text);
  }
  const auto number = small_decimal::parse(one);
  const auto other_number = small_decimal::parse(other);
  return number && other_number ? std::optional(number->compare(*other_number)) : std::nullopt;
}

std::optional<bool> test_natively(native_operation operation, std::string_view member, std::string_view operand) {
  using enum native_operation;
  if (operation == field) return is_json_word(member) ? std::optional(member == "true") : std::nullopt;
  if ((operation == equal || operation == not_equal) &&
      (member == "null" || operand == "null" || (is_json_word(member) && is_json_word(operand)))) {
    return (member == operand) == (operation == equal);
  }
  const std::optional<int> order = compare_json(member, operand);
  if (!order) return std::nullopt;
  if (*order < 0) return operation == not_equal || operation == less || operation == less_or_equal;
  if (*order > 0) return operation == not_equal || operation == greater || operation == greater_or_equal;
  return operation == equal || operation == less_or_equal || operation == greater_or_equal;
}

struct mean_state {
  small_decimal sum;
  small_decimal count;
};

std::optional<mean_state> parse_mean(std::string_view json) {
  json_cursor cursor(json);
  if (!cursor.take('[')) return std::nullopt;
  const auto sum = small_decimal::parse(cursor.take_value());
  cursor.take(',');
  const auto count = small_decimal::parse(cursor.take_value());
  return sum && count ? std::optional(mean_state{*sum, *count}) : std::nullopt;
}

std::optional<std::string> finish_mean_natively(std::string_view json) {
  // The quotient of two exact floats is rounded correctly.
  constexpr small_decimal::wide exact_max = std::int64_t{1} << 53;
  const std::optional<mean_state> state = parse_mean(json);
  if (!state || state->count.scale != 0) return std::nullopt;
  const small_decimal::wide sum = state->sum.unscaled;
  const small_decimal::wide count = state->count.unscaled_at(state->sum.scale);
  if (sum > exact_max || sum < -exact_max || count > exact_max || count <= 0) return std::nullopt;
  std::string out;
  append_float(out, static_cast<double>(sum) / static_cast<double>(count));
  return out;
}

std::optional<std::string> add_to_mean_natively(json_text so_far, std::optional<mean_state> next) {
  const std::optional<mean_state> before = so_far ? parse_mean(*so_far) : mean_state();
  if (!before || !next) return std::nullopt;
  return fmt::format("[{},{}]", before->sum.plus(next->sum).to_json(), before->count.plus(next->count).to_json());
}

std::optional<std::string> aggregate_natively(native_operation operation, json_text so_far, std::string_view member) {
  using enum native_operation;
  if (operation == merge_means) return add_to_mean_natively(so_far, parse_mean(member));
  std::optional<small_decimal> number = small_decimal::parse(member);
  if (!number) return std::nullopt;
  if (operation == add_to_mean) return add_to_mean_natively(so_far, mean_state{*number, {.unscaled = 1}});
  if (operation == subtract) number->unscaled = -number->unscaled;
  if (!so_far) return number->to_json();
  const std::optional<small_decimal> before = small_decimal::parse(*so_far);
  if (!before) return std::nullopt;
  if (operation == add || operation == subtract) return before->plus(*number).to_json();
  const int order = number->compare(*before);
  return std::string((operation == minimum ? order < 0 : order > 0) ? member : *so_far);
}

object argument_for(const step_function& function, const void* value) {
  return to_python(value, function.copies_arguments->load(std::memory_order_relaxed));
}

}  // namespace

object step_function::call(const void* key, const void* value) const {
  if (!accepts(value)) throw streams::value_is_null();
  const object given = argument_for(*this, value);
  return takes_key ? callable(argument_for(*this, key), given) : callable(given);
}

bool step_function::test(const void* key, const void* value) const {
  if (const json_text field = find_field(*this, value)) {
    if (const std::optional<bool> holds = test_natively(operation, *field, operand)) return *holds;
  }
  const with_gil held;
  const object holds = call(key, value);
  check_finished(holds);
  return holds.is_true();
}

datum step_function::map(const void* key, const void* value) const {
  const json_text field = find_field(*this, value);
  // The Python function decides whether a null is allowed.
  if (field && operation == native_operation::field && *field != "null") {
    return {codec::plain(datum_at(value).format->kind()), *field};
  }
  if (field && operation == native_operation::as_floats) return {codec::plain(codec_kind::json_floats), *field};
  if (field && operation == native_operation::finish_mean) {
    if (const auto mean = finish_mean_natively(*field)) return {codec::plain(codec_kind::json_floats), *mean};
  }
  const with_gil held;
  return datum(call(key, value));
}

datum step_function::choose_key(const void* key, const void* value) const {
  datum chosen = map(key, value);
  const json_text json = chosen.plain_json();
  if (!json || plain_string(*json)) return chosen;
  if (const auto number = small_decimal::parse(*json); number && number->scale == 0 && *json != "-0") return chosen;
  const with_gil held;
  return datum(to_python(&chosen));
}

datum step_function::join(const void* key, const void* left, const void* right) const {
  const with_gil held;
  const object one = argument_for(*this, left);
  const object other = argument_for(*this, right);
  return datum(takes_key ? callable(argument_for(*this, key), one, other) : callable(one, other));
}

datum step_function::aggregate(const void* so_far, const void* key, const void* value) const {
  if (!accepts(value)) throw streams::value_is_null();
  const json_text before = so_far == nullptr ? std::nullopt : datum_at(so_far).plain_json();
  if (const json_text field = find_field(*this, value); field && (before || so_far == nullptr)) {
    if (const auto next = aggregate_natively(operation, before, *field)) return {codec::plain(codec_kind::json), *next};
  }
  const with_gil held;
  const object aggregate = to_python(so_far);
  const object given = argument_for(*this, value);
  object next = takes_key ? callable(aggregate, argument_for(*this, key), given) : callable(aggregate, given);
  if (next.is_none()) {
    throw streams::record_refused("the function returned None: return the new aggregate, or DELETE to delete its row");
  }
  return next.get() == python_support().deletion.get() ? datum() : datum(std::move(next));
}

void check_finished(const object& returned) {
  if (returned.is_none() || PyBool_Check(returned.get())) return;
  const std::string type = returned.type_name();
  if (type == "coroutine" || type == "generator" || type == "async_generator") {
    throw streams::record_refused(fmt::format("the function returned a {} object, which this step doesn't run", type));
  }
}

std::pair<datum, datum> split_pair(const object& pair) {
  if ((!PyTuple_Check(pair.get()) && !PyList_Check(pair.get())) || PySequence_Size(pair.get()) != 2) {
    throw streams::record_refused("the function must return a pair of key and value, and returned a " +
                                  pair.type_name());
  }
  return {datum(object::steal(PySequence_GetItem(pair.get(), 0))),
          datum(object::steal(PySequence_GetItem(pair.get(), 1)))};
}

}  // namespace moldau::python
