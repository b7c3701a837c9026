#include "moldau/streams/cogroup.hpp"
#include "python/binding/builder.hpp"

namespace moldau::python {
namespace {

using streams::aggregation;
using streams::any_value;
using streams::untyped_record;

using adder = std::function<void(any_value&, const untyped_record&)>;

/// An aggregation before its key and its windows are known.
struct aggregate_functions {
  aggregation how;
  std::function<void(any_value& into, const void* other)> merge = {};
};

void add_to_count(any_value& count, std::int64_t more) {
  set_room(count, int64_datum(streams::detail::checked_count(int64_of(datum_at(count.get()))) + more));
}

aggregate_functions make_counting(const codec_ptr& values) {
  return {.how = {.key = {},
                  .value = values,
                  .begin = [](any_value& count) { set_room(count, int64_datum(0)); },
                  .add = [](any_value& count, const untyped_record&) { add_to_count(count, 1); },
                  .subtract = [](any_value& count, const untyped_record&) { add_to_count(count, -1); }},
          .merge = [](any_value& count, const void* other) { add_to_count(count, int64_of(datum_at(other))); }};
}

adder make_adder(const function_ptr& add, bool is_reduce) {
  return [add, is_reduce](any_value& so_far, const untyped_record& in) {
    if (!is_reduce || so_far.get() != nullptr) {
      set_room(so_far, add->aggregate(so_far.get(), in.key, in.value));
    } else if (add->accepts(in.value)) {
      so_far.assign(in.value);
    } else {
      throw streams::value_is_null();
    }
  };
}

/// `first` is encoded with `first_format`, so that every key begins with an object of its own.
aggregate_functions make_aggregating(const codec_ptr& values, const codec_ptr& first_format,
                                     const std::optional<std::string>& first, bool is_reduce,
                                     const std::optional<function_ptr>& add,
                                     const std::optional<function_ptr>& subtract,
                                     const std::optional<function_ptr>& merge) {
  aggregate_functions out{.how = {.key = {}, .value = values, .add = add ? make_adder(*add, is_reduce) : adder()}};
  if (first) {
    datum start;
    first_format->read(*first, start);
    // The datum points to its format.
    out.how.begin = [start, first_format](any_value& room) { room.assign(&start); };
  }
  if (subtract) {
    out.how.subtract = [subtract = *subtract](any_value& so_far, const untyped_record& in) {
      set_room(so_far, subtract->aggregate(so_far.get(), in.key, in.old_value));
    };
  }
  if (merge) {
    out.merge = [merge = *merge](any_value& into, const void* other) {
      if (into.get() == nullptr) return into.assign(other);
      set_room(into, merge->aggregate(into.get(), nullptr, other));
    };
  }
  return out;
}

/// Windows, with the codec of their keys.
struct window_choice {
  streams::any_windows windows;
  codec_ptr keys;
  bool emits_on_close = false;
  bool has_time_per_input = false;
};

window_choice choose_windows(const std::string& kind, std::int64_t length_ms, std::int64_t advance_ms,
                             std::int64_t grace_ms, const codec_ptr& keys, bool emits_on_close,
                             bool has_time_per_input) {
  window_choice out{streams::time_windows{length_ms, advance_ms, grace_ms}, keys, emits_on_close, has_time_per_input};
  if (kind == "sliding") out.windows = streams::sliding_windows{length_ms, grace_ms};
  if (kind == "sessions") out.windows = streams::session_windows{length_ms, grace_ms};
  if (kind == "unlimited") out.windows = streams::unlimited_windows(advance_ms);
  return out;
}

streams::windowed_aggregation in_windows(const aggregate_functions& functions, const window_choice& choice) {
  return {.how = functions.how,
          .result_key = choice.keys,
          .make_key_room = make_room,
          .set_key =
              [](any_value& room, const void* key, std::int64_t start_ms, std::int64_t end_ms) {
                set_room(room, in_window(datum_at(key), {.start_ms = start_ms, .end_ms = end_ms}));
              },
          .merge = functions.merge,
          .emits_on_close = choice.emits_on_close,
          .has_time_per_input = choice.has_time_per_input};
}

streams::table_position aggregate_records(const streams::flow_position& from, const std::string& kind,
                                          aggregate_functions functions, const std::optional<window_choice>& windows,
                                          const streams::store_options& options) {
  functions.how.key = from.key;
  if (windows)
    return streams::aggregate_windows(from, kind, in_windows(functions, *windows), windows->windows, options);
  return (kind.starts_with("KTABLE") ? streams::aggregate_table : streams::aggregate_stream)(from, kind, functions.how,
                                                                                             options);
}

streams::table_position aggregate_cogroup(const std::vector<std::pair<streams::flow_position, function_ptr>>& streams,
                                          aggregate_functions functions, const std::optional<window_choice>& windows,
                                          const streams::store_options& options) {
  std::vector<streams::cogroup_input> inputs;
  for (const auto& [at, add] : streams) inputs.push_back({.at = at, .add = make_adder(add, false)});
  functions.how.key = inputs.at(0).at.key;
  if (windows) return streams::cogroup_windows(inputs, in_windows(functions, *windows), windows->windows, options);
  return streams::cogroup_streams(inputs, functions.how, options);
}

}  // namespace

void bind_aggregates(module_functions& to) {
  to.add<make_counting>("counting");
  to.add<make_aggregating>("aggregating");
  to.add<choose_windows>("windows");
  to.add<aggregate_records>("aggregate");
  to.add<aggregate_cogroup>("cogroup");
}

}  // namespace moldau::python
