#include "python/binding/builder.hpp"

#include <algorithm>
#include <mutex>
#include <utility>

#include "moldau/streams/builder.hpp"
#include "moldau/streams/table_joins.hpp"
#include "streams/rows/row_sources.hpp"
#include "streams/topology/start_conditions.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::python {
namespace {

thread_local const record_view* record_that_failed = nullptr;

const codec& without_windows(const streams::any_serde& serde) {
  const auto& outer = static_cast<const codec&>(serde);
  return outer.inner() ? without_windows(*outer.inner()) : outer;
}

/// In Python, `True` equals 1 and `False` equals 0.
std::string with_bools_as_numbers(std::string_view json) {
  std::string out;
  bool is_in_string = false;
  while (!json.empty()) {
    const bool is_true = json.starts_with("true");
    if (!is_in_string && (is_true || json.starts_with("false"))) {
      out += is_true ? '1' : '0';
      json.remove_prefix(is_true ? 4 : 5);
      continue;
    }
    if (json.front() == '"') is_in_string = !is_in_string;
    const std::string_view taken = json.substr(0, json.front() == '\\' ? 2 : 1);
    out += taken;
    json.remove_prefix(taken.size());
  }
  return out;
}

class python_hooks final : public streams::interpreter_hooks {
 public:
  void begin_batch() override { begin_gil_batch(); }
  void end_batch() override { end_gil_batch(); }
  void set_failed_record(const record_view* record) override { record_that_failed = record; }

  [[nodiscard]] streams::value_encoding encoding_of(const streams::any_serde& serde) const override {
    const codec& plain = without_windows(serde);
    if (plain.kind() == codec_kind::json) return streams::value_encoding::json;
    if (plain.kind() == codec_kind::json_floats) return streams::value_encoding::json_floats;
    if (plain.kind() == codec_kind::text) return streams::value_encoding::text;
    if (plain.kind() == codec_kind::int64) return streams::value_encoding::int64;
    return plain.kind() == codec_kind::float64 ? streams::value_encoding::float64 : streams::value_encoding::other;
  }
  [[nodiscard]] std::uint32_t key_schema_of(const streams::any_serde& serde) const override {
    return without_windows(serde).options().key_schema;
  }
  [[nodiscard]] const streams::value_members& members_of(const streams::any_serde& serde) const override {
    return static_cast<const codec&>(serde).options().members;
  }
  [[nodiscard]] std::optional<std::string> identity_of_key(const streams::any_serde& serde,
                                                           bytes_view key) const override {
    const auto& keys = static_cast<const codec&>(serde);
    if (keys.is_json()) return with_bools_as_numbers(as_text(key));
    if (!keys.options().key_identity) return std::nullopt;
    const with_gil held;
    try {
      return std::string(keys.options().key_identity(make_bytes(as_text(key))).text());
    } catch (const streams::record_refused&) {
      // The source reports a key that can't be read.
      return std::nullopt;
    }
  }
  [[nodiscard]] const void* inner_key_of(const void* windowed_key, streams::any_value& room) const override {
    return set_room(room, split_window(datum_at(windowed_key)).first);
  }

  [[nodiscard]] bool has_ambiguous_keys() const override { return has_ambiguous_keys_; }
  [[nodiscard]] bool uses_canonical_keys() const override { return *is_canonical_; }
  result<void> choose_key_form(std::optional<bool> is_committed_canonical) override {
    const std::lock_guard held(mutex_);
    const bool is_canonical = is_committed_canonical.value_or(*is_canonical_);
    if (is_fixed_ && is_canonical != *is_canonical_) {
      return fail(errc::invalid_argument,
                  is_canonical
                      ? "the application's state has canonical keys: remove canonical_keys=False, and give the "
                        "application a Builder of its own"
                      : "the application's state is of release 0.5, and its Builder already runs with "
                        "canonical keys: give the application a Builder of its own");
    }
    fix_key_form(is_canonical);
    return {};
  }

  [[nodiscard]] bool has_default_values() const override { return has_default_values_; }
  [[nodiscard]] bool uses_plain_values() const override { return *is_plain_; }
  result<void> choose_value_form(bool is_plain) override {
    const std::lock_guard held(mutex_);
    if (std::exchange(is_value_form_fixed_, true) && is_plain != *is_plain_) {
      return fail(errc::invalid_argument,
                  "the application has another form of counts and of connectors' records than another one of its "
                  "Builder: give it a "
                  "Builder of its own");
    }
    *is_plain_ = is_plain;
    return {};
  }

  /// Returns the switch for a new codec of counts, or of a source.
  [[nodiscard]] std::shared_ptr<const std::atomic<bool>> add_default_values() {
    has_default_values_ = true;
    return is_plain_;
  }

  /// The key codecs are shared by all applications of the topology, so the first choice is final.
  void fix_key_form(bool is_canonical) {
    *is_canonical_ = is_canonical;
    is_fixed_ = true;
  }
  /// Returns the switch for a new key codec.
  [[nodiscard]] std::shared_ptr<const std::atomic<bool>> add_ambiguous_keys() {
    has_ambiguous_keys_ = true;
    return is_canonical_;
  }

 private:
  std::mutex mutex_;
  std::atomic<bool> has_ambiguous_keys_ = false;
  std::shared_ptr<std::atomic<bool>> is_canonical_ = std::make_shared<std::atomic<bool>>(true);
  bool is_fixed_ = false;
  std::atomic<bool> has_default_values_ = false;
  std::shared_ptr<std::atomic<bool>> is_plain_ = std::make_shared<std::atomic<bool>>(true);
  bool is_value_form_fixed_ = false;
};

python_topology make_topology(bool has_canonical_keys, std::int64_t edition, bool watermarks,
                              bool refuse_future_times) {
  python_topology out{std::make_shared<streams::topology>(), std::make_shared<std::atomic<bool>>(false)};
  const auto hooks = std::make_shared<python_hooks>();
  if (!has_canonical_keys) hooks->fix_key_form(false);
  out.graph->parts().interpreter = hooks;
  streams::apply_options(*out.graph, {.edition = static_cast<int>(std::clamp<std::int64_t>(edition, -1, INT32_MAX)),
                                      .watermarks = watermarks,
                                      .refuse_future_times = refuse_future_times});
  return out;
}

/// For a topic of counts.
codec_ptr make_count_codec(const python_topology& in) {
  auto& hooks = static_cast<python_hooks&>(*in.graph->parts().interpreter);
  return std::make_shared<codec>(codec_options{.kind = codec_kind::json, .writes_json = hooks.add_default_values()});
}

/// For a source without a serde. `part` is a `streams::row_part`.
codec_ptr make_detecting_codec(const python_topology& in, const codec_ptr& plain, std::int64_t part, bool is_of_table) {
  codec_options options = plain->options();
  options.plain_rows = plain;
  options.rows = {.part = static_cast<streams::row_part>(part), .is_of_table = is_of_table};
  options.detects_rows = static_cast<python_hooks&>(*in.graph->parts().interpreter).add_default_values();
  return std::make_shared<codec>(std::move(options));
}

codec_ptr make_key_codec(const python_topology& in, const codec_ptr& like, const std::optional<object>& canonical_key,
                         std::int64_t schema) {
  codec_options options = like->options();
  options.reencodes = static_cast<python_hooks&>(*in.graph->parts().interpreter).add_ambiguous_keys();
  options.canonical_key = canonical_key.value_or(object());
  options.key_schema = static_cast<std::uint32_t>(schema);
  return std::make_shared<codec>(std::move(options));
}

object topology_warnings(const python_topology& in) {
  object out = make_list();
  for (const std::string& warning : streams::list_driver_warnings(in.graph->parts()))
    append(out, make_message(warning));
  return out;
}

void add_topology_warning(const python_topology& in, const std::string& text) {
  std::vector<std::string>& warnings = in.graph->parts().warnings;
  if (std::ranges::count(warnings, text) == 0) warnings.push_back(text);
}

/// `aggregate` is the number of a `built_in_aggregate`.
void name_aggregate(const streams::table_position& of, std::int64_t aggregate, const std::string& field,
                    const std::string& former_field) {
  for (const std::string& store : of.rows->stores()) {
    streams::store_contents& contents = of.at.in->parts().contents[store];
    contents.aggregate = static_cast<streams::built_in_aggregate>(aggregate);
    contents.field = field;
    contents.former_field = former_field;
  }
  // Only the intermediate results of a built-in aggregate depend on order.
  const auto node = of.at.in->parts().nodes.find(of.at.node);
  if (node == of.at.in->parts().nodes.end() || !node->second.aggregates_in_order) return;
  node->second.is_commutative = !node->second.windows || !node->second.windows->emits_on_close;
  streams::set_aggregate_order(*of.at.in, of.at.node, false);
}

/// See `store_contents::steps`.
void name_steps(const streams::table_position& of, const std::string& steps, bool depends_on_steps,
                bool accepts_change) {
  for (const std::string& store : of.rows->stores()) {
    streams::store_contents& contents = of.at.in->parts().contents[store];
    contents.steps = steps;
    contents.depends_on_steps = depends_on_steps;
    contents.accepts_changed_steps = accepts_change;
  }
}

std::string find_last_subscription_store(const streams::topology_parts& parts) {
  std::string out;
  for (const std::string& node : parts.order) {
    for (const std::string& store : parts.at(node).stores) {
      if (parts.stores.at(store).format.contains("subscriptions")) out = store;
    }
  }
  return out;
}

/// As `name_steps`, for any store. An empty `store` means the subscriptions of the last foreign-key join.
void name_store_steps(const python_topology& in, const std::string& store, const std::string& steps,
                      bool depends_on_steps, bool accepts_change) {
  streams::topology_parts& parts = in.graph->parts();
  const std::string name = store.empty() ? find_last_subscription_store(parts) : store;
  if (!parts.stores.contains(name)) return;
  streams::store_contents& contents = parts.contents[name];
  contents.has_any_keys |= store.empty();
  contents.steps = steps;
  contents.depends_on_steps = depends_on_steps;
  contents.accepts_changed_steps = accepts_change;
}

void copy_arguments(const python_topology& in) {
  *in.copies_arguments = true;
}

object describe_topology(const python_topology& in, bool as_mermaid) {
  return make_message(as_mermaid ? in.graph->mermaid() : in.graph->describe());
}

void optimize_topology(const python_topology& in) {
  in.graph->optimize();
}

void use_watermarks(const python_topology& in, std::optional<std::int64_t> idle_ms) {
  in.graph->use_watermarks(idle_ms.transform([](std::int64_t ms) { return std::chrono::milliseconds(ms); }));
}

void close_by_wall_clock(const python_topology& in, std::int64_t delay_ms) {
  in.graph->close_windows_by_wall_clock(std::chrono::milliseconds(delay_ms));
}

void send_late_records(const python_topology& in, const std::string& topic) {
  in.graph->send_late_records_to(topic);
}

function_ptr make_function(const python_topology& in, const object& callable, bool takes_key, bool takes_nulls,
                           std::int64_t operation, const std::vector<std::string>& path, const std::string& operand) {
  return std::make_shared<step_function>(step_function{.callable = callable,
                                                       .takes_key = takes_key,
                                                       .takes_nulls = takes_nulls,
                                                       .copies_arguments = in.copies_arguments,
                                                       .operation = static_cast<native_operation>(operation),
                                                       .path = path,
                                                       .operand = operand});
}

/// Reads a key or a value outside its source node, on any thread.
class shared_record_reader {
 public:
  explicit shared_record_reader(codec_ptr with) : with_(std::move(with)) {}

  datum read(const record_view& record, bool is_key) {
    std::string room;
    std::optional<bytes_view> from = is_key ? record.key : record.value;
    if (with_->reads_id_headers()) from = value_or_throw(streams::join_id_header(record, is_key, room));
    // The lock isn't held while reading, which may wait for the GIL.
    std::unique_ptr<streams::row_decoder> decoder = with_->decodes_row(from) ? take_decoder() : nullptr;
    datum out;
    with_->read_record(from, decoder, out);
    if (decoder) {
      const std::lock_guard held(mutex_);
      idle_decoders_.push_back(std::move(decoder));
    }
    return out;
  }

 private:
  std::unique_ptr<streams::row_decoder> take_decoder() {
    const std::lock_guard held(mutex_);
    if (idle_decoders_.empty()) return nullptr;
    std::unique_ptr<streams::row_decoder> out = std::move(idle_decoders_.back());
    idle_decoders_.pop_back();
    return out;
  }

  codec_ptr with_;
  std::mutex mutex_;
  std::vector<std::unique_ptr<streams::row_decoder>> idle_decoders_;
};

std::int64_t event_time_ms(const step_function& time_of, const datum& key, const datum& value) {
  const datum time = time_of.map(streams::pointer_to(key), streams::pointer_to(value));
  const std::optional<std::string_view> json = time.plain_json();
  const bool is_integer = json && json->find_first_not_of("0123456789") == std::string_view::npos;
  // The Python function decides whether a number that looks like seconds is allowed.
  constexpr std::size_t digits_of_seconds = 10;
  if (is_integer && json->size() != digits_of_seconds) return int64_of(time);
  const with_gil held;
  if (is_integer) return time_of.call(streams::pointer_to(key), streams::pointer_to(value)).integer();
  return python_support().to_epoch_ms(to_python(streams::pointer_to(time))).integer();
}

streams::source_spec make_source(const std::vector<std::string>& topics, const std::string& pattern,
                                 const codec_ptr& keys, const codec_ptr& values,
                                 const std::optional<function_ptr>& time_of, const std::optional<std::string>& reset,
                                 bool keeps_deletion_time) {
  streams::source_spec out{.topics = topics, .key = keys, .value = values, .pattern = pattern};
  if (time_of) {
    out.timestamp_of = [time_of = *time_of, key_reader = std::make_shared<shared_record_reader>(keys),
                        value_reader = std::make_shared<shared_record_reader>(values),
                        checks_key = keys->needs_id_prefix(), checks_value = values->needs_id_prefix(),
                        keeps_deletion_time](const record_view& record, std::int64_t partition_time_ms) {
      if (checks_key) value_or_throw(streams::check_id_prefix(record, true));
      if (checks_value) value_or_throw(streams::check_id_prefix(record, false));
      const datum value = value_reader->read(record, false);
      if (value.is_null() && keeps_deletion_time) return record.timestamp_ms;
      // A deletion has no value to take the time from. Its own timestamp may be far ahead, and would close windows.
      if (value.is_null() && !time_of->takes_nulls) return std::max<std::int64_t>(partition_time_ms, 0);
      return event_time_ms(*time_of, time_of->takes_key ? key_reader->read(record, true) : datum(), value);
    };
  }
  if (reset) {
    out.offset_reset = *reset == "earliest" ? client::offset_reset::earliest
                       : *reset == "latest" ? client::offset_reset::latest
                                            : client::offset_reset::none;
  }
  return out;
}

std::optional<streams::row_topic> as_row_topic(const streams::source_spec& source) {
  const codec_ptr& keys = static_cast<const codec&>(*source.key).options().plain_rows;
  const codec_ptr& values = static_cast<const codec&>(*source.value).options().plain_rows;
  if (!values || static_cast<const codec&>(*source.value).options().detects_rows) return std::nullopt;
  return streams::row_topic{.topic = source, .key = keys ? keys : source.key, .value = values};
}

streams::flow_position source_stream(const python_topology& in, const streams::source_spec& source,
                                     const std::string& name) {
  if (const auto rows = as_row_topic(source)) return streams::add_row_stream(in.graph, *rows, name);
  return streams::read_stream(in.graph, source, name, &typeid(datum));
}

streams::table_position source_table(const python_topology& in, const streams::source_spec& source, bool is_global,
                                     const streams::store_options& options, std::optional<bool> load_first) {
  if (auto rows = as_row_topic(source)) {
    rows->load_first = load_first;
    return (is_global ? streams::add_global_row_table : streams::add_row_table)(in.graph, *rows, options);
  }
  if (load_first.value_or(false)) streams::load_first(*in.graph, source.topics.front());
  streams::table_position out =
      (is_global ? streams::read_global_table : streams::read_table)(in.graph, source, options);
  if (load_first == false) in.graph->parts().table_topics[source.topics.front()].may_load_first = false;
  return out;
}

void add_processor_store(const python_topology& in, const streams::store_options& options, const codec_ptr& keys,
                         const codec_ptr& values, bool has_any_keys) {
  in.graph->parts().contents[options.name] = {
      .keys = keys, .values = values, .is_state = true, .has_any_keys = has_any_keys};
  streams::store_spec spec = streams::make_key_value_store(options.name);
  options.apply_to(spec);
  in.graph->add_store(std::move(spec));
}

}  // namespace

std::shared_ptr<streams::topology> python_topology::finish() const {
  if (std::ranges::any_of(graph->parts().nodes, [](const auto& each) { return each.second.children.size() > 1; })) {
    *copies_arguments = true;
  }
  return graph;
}

streams::store_options argument<streams::store_options>::from(const object& given) {
  using number = argument<std::optional<std::int64_t>>;
  return {.name = std::string(given.attribute("name").text()),
          .step = std::string(given.attribute("step").text()),
          .in_memory = given.attribute("in_memory").is_true(),
          .logged = given.attribute("logged").is_true(),
          .retention_ms = number::from(given.attribute("retention_ms")),
          .topic_settings = argument<std::map<std::string, std::string>>::from(given.attribute("topic_settings")),
          .history_ms = number::from(given.attribute("history_ms"))};
}

streams::error_policy argument<streams::error_policy>::from(const object& given) {
  if (PyLong_Check(given.get())) return static_cast<streams::on_error>(given.integer());
  return [decide = std::make_shared<object>(given)](const streams::failed_record& failed) {
    const with_gil held;
    const record_view record = record_that_failed == nullptr ? record_view() : *record_that_failed;
    const object decision =
        (*decide)(make_int(static_cast<std::int64_t>(failed.at)), make_message(failed.node),
                  make_message(failed.why.message), make_message(failed.topic), make_int(failed.partition.value()),
                  make_int(failed.offset.value()), make_bytes_of(record.key), make_bytes_of(record.value));
    return static_cast<streams::on_error>(decision.integer());
  };
}

void bind_builder(module_functions& to) {
  to.add<make_topology>("topology");
  to.add<make_key_codec>("key_codec");
  to.add<make_count_codec>("count_codec");
  to.add<make_detecting_codec>("detecting_codec");
  to.add<topology_warnings>("warnings");
  to.add<add_topology_warning>("warn");
  to.add<name_aggregate>("name_aggregate");
  to.add<name_steps>("name_steps");
  to.add<name_store_steps>("name_store_steps");
  to.add<copy_arguments>("copy_arguments");
  to.add<describe_topology>("describe");
  to.add<optimize_topology>("optimize");
  to.add<use_watermarks>("use_watermarks");
  to.add<close_by_wall_clock>("close_by_wall_clock");
  to.add<send_late_records>("send_late_records");
  to.add<make_function>("function");
  to.add<make_source>("source");
  to.add<source_stream>("read_stream");
  to.add<source_table>("read_table");
  to.add<add_processor_store>("add_store");
}

}  // namespace moldau::python
