#include <algorithm>

#include "moldau/streams/grouped.hpp"
#include "moldau/streams/suppress.hpp"
#include "python/binding/builder.hpp"
#include "streams/topology/topology_parts.hpp"

/// The steps of streams and tables that neither aggregate nor join. Their node names are those of the C++ DSL.
namespace moldau::python {
namespace {

using streams::context;
using streams::flow_position;
using streams::pointer_to;
using streams::table_position;
using streams::untyped_record;

using record_step = void (*)(const step_function&, untyped_record, context&);

void run_filter(const step_function& keep, untyped_record in, context& here) {
  if (keep.test(in.key, in.value)) here.forward(in);
}

void forward_pair(const object& pair, untyped_record in, context& here) {
  const auto [key, value] = split_pair(pair);
  in.key = pointer_to(key);
  in.value = pointer_to(value);
  here.forward(in);
}

void forward_value(const datum& value, untyped_record in, context& here) {
  in.value = pointer_to(value);
  here.forward(in);
}

/// A generator runs to its end first, so that a record is either processed or refused as a whole.
std::vector<object> flat_results(const step_function& change, const untyped_record& in) {
  const object all = change.call(in.key, in.value);
  if (PyUnicode_Check(all.get()) || PyBytes_Check(all.get()) || PyDict_Check(all.get())) {
    throw streams::record_refused("the function must return a list or another iterable of results, and returned a " +
                                  all.type_name());
  }
  if (PyIter_Check(all.get()) == 0) return all.items();
  std::vector<object> results;
  while (object item = all.next()) {
    // A generator may change an object after it has yielded it.
    const datum yielded(std::move(item));
    results.push_back(to_python(pointer_to(yielded), true));
  }
  return results;
}

void run_map(const step_function& change, untyped_record in, context& here) {
  const with_gil held;
  forward_pair(change.call(in.key, in.value), in, here);
}

void run_map_values(const step_function& change, untyped_record in, context& here) {
  forward_value(change.map(in.key, in.value), in, here);
}

void run_flat_map(const step_function& change, untyped_record in, context& here) {
  const with_gil held;
  for (const object& pair : flat_results(change, in)) forward_pair(pair, in, here);
}

void run_flat_map_values(const step_function& change, untyped_record in, context& here) {
  const with_gil held;
  for (const object& value : flat_results(change, in)) forward_value(datum(value), in, here);
}

void run_select_key(const step_function& choose, untyped_record in, context& here) {
  const datum key = choose.choose_key(in.key, in.value);
  in.key = pointer_to(key);
  here.forward(in);
}

void run_peek(const step_function& look, untyped_record in, context& here) {
  const with_gil held;
  check_finished(look.call(in.key, in.value));
  here.forward(in);
}

constexpr std::string_view null_was_dropped =
    "its value is null, and its stream wasn't read with nulls=True. If it is a tombstone, its deleted row or replaced "
    "session stays in the results: pass nulls=True to stream() or to_stream(), and forward a value of None. For "
    "windows, emit_on_close() sends no tombstones";

/// Whether this node's function may return None on purpose, for a filter behind it.
bool has_own_nulls(const streams::topology_parts& parts, const std::string& name) {
  const auto found = parts.nodes.find(name);
  return found != parts.nodes.end() && (found->second.is_user_processor || name.starts_with("KSTREAM-MAP"));
}

/// Whether the tombstones of replaced sessions reach the node.
bool follows_sessions(const streams::topology_parts& parts, const std::string& name) {
  const auto found = parts.nodes.find(name);
  if (found == parts.nodes.end()) return false;
  const streams::node_spec& node = found->second;
  if (node.windows) return node.windows->size_ms == 0 && !node.windows->emits_on_close;
  return node.parents.size() == 1 && follows_sessions(parts, node.parents.front());
}

flow_position add_stream_step(const flow_position& from, const std::string& kind, const function_ptr& function,
                              const std::string& name) {
  static const std::map<std::string_view, record_step> steps{
      {"FILTER", run_filter},         {"MAP", run_map},     {"MAPVALUES", run_map_values},
      {"FLATMAP", run_flat_map},      {"PEEK", run_peek},   {"FLATMAPVALUES", run_flat_map_values},
      {"KEY-SELECT", run_select_key}, {"FOREACH", run_peek}};
  const bool forwards_nulls = kind == "MAPVALUES" || kind == "PEEK";
  const bool expects_nulls =
      kind == "FILTER" && has_own_nulls(from.in->parts(), from.node) && !follows_sessions(from.in->parts(), from.node);
  return streams::add_step(from, "KSTREAM-" + kind + "-", name,
                           streams::detail::supply([function, forwards_nulls, expects_nulls, run = steps.at(kind)](
                                                       const untyped_record& in, context& here) {
                             if (function->accepts(in.value)) return run(*function, in, here);
                             if (forwards_nulls) return here.forward(in);
                             if (!expects_nulls) here.drop(null_was_dropped);
                           }));
}

streams::processor_supplier pass_through() {
  return streams::detail::supply([](const untyped_record& in, context& here) { here.forward(in); });
}

/// A condition that is left out takes every record.
flow_position add_splitter(const flow_position& from, const std::vector<std::optional<function_ptr>>& conditions,
                           const std::string& name) {
  return streams::add_step(
      from, "KSTREAM-BRANCH-", name, streams::detail::supply([conditions](const untyped_record& in, context& here) {
        const auto taken = std::ranges::find_if(conditions, [&](const std::optional<function_ptr>& each) {
          return !each || ((*each)->accepts(in.value) && (*each)->test(in.key, in.value));
        });
        if (taken != conditions.end()) return here.forward_to(static_cast<std::size_t>(taken - conditions.begin()), in);
        if (!conditions.empty() && !(*conditions.front())->accepts(in.value)) here.drop(null_was_dropped);
      }));
}

flow_position add_branch(const flow_position& splitter, const std::string& suffix) {
  return streams::add_step(splitter, "", splitter.node + suffix, pass_through());
}

flow_position merge_streams(const flow_position& one, const flow_position& other, const std::string& name) {
  return streams::stream<datum, datum>(one).merge(streams::stream<datum, datum>(other), name).position();
}

flow_position with_codecs(flow_position at, const codec_ptr& keys, const codec_ptr& values, bool changes_key) {
  at.key = keys;
  at.value = values;
  at.key_changed |= changes_key;
  return at;
}

flow_position repartition_stream(const flow_position& from, const std::string& name,
                                 std::optional<std::int64_t> partitions) {
  return streams::repartition(
      from, name.empty() ? from.in->next_name("KSTREAM-REPARTITION-") : name,
      partitions.transform([](std::int64_t count) { return static_cast<std::int32_t>(count); }));
}

/// `topic` is a name, or a function of key, value, topic, partition, offset, timestamp and headers.
void add_stream_sink(const flow_position& from, const object& topic, const std::string& name) {
  streams::sink_spec sink{.topic = {}, .key = from.key, .value = from.value};
  if (PyUnicode_Check(topic.get())) {
    sink.topic = topic.text();
  } else {
    sink.topic_of = [choose = std::make_shared<object>(topic)](const untyped_record& in,
                                                               const streams::record_origin& origin) {
      const with_gil held;
      return std::string((*choose)(to_python(in.key, true), to_python(in.value, true), make_message(origin.topic),
                                   make_int(origin.partition.value()), make_int(origin.offset.value()),
                                   make_int(in.timestamp_ms), make_headers(in.headers))
                             .text());
    };
  }
  // All windows of a key go to the partition of the key itself.
  if (const auto& keys = static_cast<const codec&>(*from.key); keys.inner()) {
    const auto write_inner_key = [keys = from.key, times = keys.kind() == codec_kind::session_window ? 2U : 1U](
                                     const untyped_record& in, std::vector<std::byte>& out) -> result<void> {
      if (in.key == nullptr) return {};
      MOLDAU_TRY(keys->write(in.key, out));
      out.resize(out.size() - (times * sizeof(std::int64_t)));
      return {};
    };
    if (sink.topic_of) {
      sink.partition_key_of = write_inner_key;
    } else {
      sink.partition_of = [write_inner_key](const untyped_record& in, std::int32_t partitions) {
        std::vector<std::byte> bytes;
        value_or_throw(write_inner_key(in, bytes));
        return streams::partition_of_key(bytes, partitions);
      };
    }
  }
  from.in->add_sink(streams::name_step(*from.in, "KSTREAM-SINK-", name), std::move(sink), {from.node});
}

table_position filter_rows(const table_position& from, const function_ptr& keep,
                           const streams::store_options& options) {
  const auto change = [keep](const void* key, const void* value, streams::any_value&) {
    return keep->test(key, value) ? value : nullptr;
  };
  return streams::change_rows(from, "KTABLE-FILTER", change, make_room, from.at.value, options);
}

table_position map_rows(const table_position& from, const function_ptr& function, const codec_ptr& values,
                        const streams::store_options& options) {
  const auto change = [function](const void* key, const void* value, streams::any_value& room) {
    return set_room(room, function->map(key, value));
  };
  return streams::change_rows(from, "KTABLE-MAPVALUES", change, make_room, values, options);
}

flow_position regroup_table(const table_position& from, const function_ptr& function, const codec_ptr& keys,
                            const std::string& name) {
  const auto choose = [function, keys](const datum& key, const datum& value) {
    const with_gil held;
    std::pair<datum, datum> row = split_pair(function->call(pointer_to(key), &value));
    // Two keys are the same if their bytes are.
    if (!row.first.is_null()) row.first.bytes = keys->encode(row.first);
    return row;
  };
  return streams::detail::regroup_rows<datum, datum>(from, choose, name);
}

table_position suppress_rows(const table_position& from, std::optional<std::int64_t> wait_ms,
                             std::optional<std::int64_t> max_records, std::optional<std::int64_t> max_bytes,
                             const std::string& name) {
  std::function<std::int64_t(const void*)> end_of;
  if (static_cast<const codec&>(*from.at.key).inner()) {
    end_of = [](const void* key) {
      if (datum_at(key).window) return datum_at(key).window->end_ms;
      const with_gil held;
      return to_python(key).attribute("end_ms").integer();
    };
  }
  return streams::suppress_changes(from, {wait_ms, max_records, max_bytes}, std::move(end_of), name);
}

}  // namespace

void bind_steps(module_functions& to) {
  to.add<add_stream_step>("stream_step");
  to.add<add_splitter>("split");
  to.add<add_branch>("branch");
  to.add<merge_streams>("merge");
  to.add<with_codecs>("with_codecs");
  to.add<repartition_stream>("repartition");
  to.add<streams::gather_keys>("gather_keys");
  to.add<add_stream_sink>("sink");
  to.add<streams::stream_to_table>("to_table");
  to.add<streams::table_to_stream>("to_stream");
  to.add<filter_rows>("filter_rows");
  to.add<map_rows>("map_rows");
  to.add<regroup_table>("regroup");
  to.add<suppress_rows>("suppress");
}

}  // namespace moldau::python
