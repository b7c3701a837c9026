#include <tuple>

#include "python/binding/builder.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/topology/topology_parts.hpp"

/// The Processor API. Python sees a processor's context as a handle that works only during that processor's calls.
namespace moldau::python {
namespace {

struct processor_call {
  /// Identifies the processor, also after its end.
  const void* token = nullptr;
  streams::context* node = nullptr;
  /// Null in `init` and in punctuations.
  const streams::untyped_record* record = nullptr;
  std::int64_t timestamp_ms = -1;
};
thread_local processor_call current_call;

struct context_token {
  std::shared_ptr<char> id = std::make_shared<char>();
};

class call_scope {
 public:
  explicit call_scope(const processor_call& call) : outer_(std::exchange(current_call, call)) {}
  call_scope(const call_scope&) = delete;
  call_scope& operator=(const call_scope&) = delete;
  ~call_scope() { current_call = outer_; }

 private:
  with_gil held_;
  processor_call outer_;
};

streams::context& node_of(const context_token& token) {
  if (current_call.token != token.id.get()) {
    throw std::logic_error(
        "a context and its stores work only in their processor's init, process and punctuations, "
        "and only on that thread");
  }
  return *current_call.node;
}

/// A driver may be destroyed while an exception unwinds Python's stack, and no function can be called then.
class saved_exception {
 public:
  saved_exception() { PyErr_Fetch(&type_, &value_, &traceback_); }
  saved_exception(const saved_exception&) = delete;
  saved_exception& operator=(const saved_exception&) = delete;
  ~saved_exception() { PyErr_Restore(type_, value_, traceback_); }

 private:
  PyObject* type_ = nullptr;
  PyObject* value_ = nullptr;
  PyObject* traceback_ = nullptr;
};

class python_processor final : public streams::processor {
 public:
  explicit python_processor(function_ptr start) : start_(std::move(start)) {}
  ~python_processor() override {
    if (!close_) return;
    try {
      const call_scope scope({});
      const saved_exception outer;
      close_();
    } catch (...) {
      // Python has shut down. `close_` logs the processor's own exceptions.
    }
  }

  void init() override {
    const call_scope scope({.token = token_.id.get(), .node = &here()});
    std::tie(process_, close_) = argument<std::pair<object, object>>::from(start_->callable(make_handle(token_)));
  }

  void process(const streams::untyped_record& in) override {
    if (!start_->accepts(in.value)) return here().drop("its value is null, and its stream wasn't read with nulls=True");
    const call_scope scope({.token = token_.id.get(), .node = &here(), .record = &in, .timestamp_ms = in.timestamp_ms});
    const bool copies = *start_->copies_arguments;
    process_(to_python(in.key, copies), to_python(in.value, copies), make_int(in.timestamp_ms),
             make_headers(in.headers));
  }

 private:
  function_ptr start_;
  context_token token_;
  object process_;
  object close_;
};

/// `start` takes a context, and returns the function for the records and the one that closes the processor.
streams::flow_position add_python_processor(const streams::flow_position& from, const function_ptr& start,
                                            const std::string& kind, const std::vector<std::string>& stores,
                                            const std::string& name) {
  if (kind == "BATCH") from.in->parts().batch_stores.insert(stores.begin(), stores.end());
  return streams::add_step(
      from, "KSTREAM-" + kind + "-", name, [start] { return std::make_unique<python_processor>(start); }, stores);
}

/// With `key_codec`, the key is given as bytes.
void forward_record(const context_token& token, bool keeps_key, const object& key, const object& value,
                    std::optional<std::int64_t> timestamp_ms, const std::optional<text_headers>& headers,
                    const std::optional<codec_ptr>& key_codec) {
  streams::context& node = node_of(token);
  const streams::untyped_record* const in = current_call.record;
  if (keeps_key && in == nullptr) throw std::logic_error("process_values forwards only in process: use process()");
  datum new_key(key);
  if (key_codec && !key.is_none()) (*key_codec)->read(key.text(), new_key);
  const datum new_value(value);
  streams::untyped_record out{.key = keeps_key ? in->key : streams::pointer_to(new_key),
                              .value = streams::pointer_to(new_value),
                              .timestamp_ms = timestamp_ms.value_or(current_call.timestamp_ms)};
  if (out.timestamp_ms < 0) throw std::logic_error("a record needs a timestamp_ms of 0 or more");
  std::vector<header_view> views;
  if (headers) {
    for (const auto& [name, bytes] : *headers)
      views.push_back({name, bytes ? std::optional(as_bytes(*bytes)) : std::nullopt});
    out.headers = views;
  } else if (in != nullptr) {
    out.headers = in->headers;
  }
  // Functions further down must not use this context.
  const call_scope scope({});
  node.forward(out);
}

/// The current record's key or value. Bytes that this codec has read are copied, so it needn't be able to write them.
object encode_current(const context_token& token, bool is_key, const codec_ptr& with) {
  static_cast<void>(node_of(token));
  if (current_call.record == nullptr) throw std::logic_error("there is no current record");
  const void* const part = is_key ? current_call.record->key : current_call.record->value;
  return part == nullptr ? none() : make_bytes(with->encode(datum_at(part)));
}

/// Runs `work` for a record that a processor has kept in a store. A failure goes to the error policy as that record's.
void run_for_stored(const context_token& token, const std::string& store, const std::optional<std::string>& key,
                    const std::optional<std::string>& value, std::int64_t timestamp_ms, const text_headers& headers,
                    const object& work) {
  const auto view = [](const std::optional<std::string>& bytes) {
    return bytes ? std::optional(as_bytes(*bytes)) : std::nullopt;
  };
  std::vector<header_view> views;
  for (const auto& [name, bytes] : headers) views.push_back({name, view(bytes)});
  const record_view bytes{.timestamp_ms = timestamp_ms, .key = view(key), .value = view(value), .headers = views};
  streams::process_stored(streams::as_operator_context(node_of(token)), {.store = store, .bytes = bytes},
                          [&] { work(); });
}

std::weak_ptr<streams::punctuation> schedule_punctuation(const context_token& token, std::int64_t every_ms,
                                                         bool uses_wall_clock, const object& callback) {
  streams::context& node = node_of(token);
  const streams::time_kind clock = uses_wall_clock ? streams::time_kind::wall_clock : streams::time_kind::stream;
  return node.schedule(
      std::chrono::milliseconds(every_ms), clock, [token, &node, clock, callback](std::int64_t now_ms) {
        const call_scope scope({.token = token.id.get(),
                                .node = &node,
                                .timestamp_ms = streams::punctuation_timestamp_ms(node, clock, now_ms)});
        check_finished(callback(make_int(now_ms)));
      });
}

void hold_processor_records(const context_token& token, std::optional<std::int64_t> earliest_ms) {
  streams::as_operator_context(node_of(token)).hold_records(earliest_ms);
}

void call_at_stop(const context_token& token, const object& release) {
  streams::context& node = node_of(token);
  streams::as_operator_context(node).on_stop([token, &node, release] {
    const call_scope scope({.token = token.id.get(), .node = &node, .timestamp_ms = node.wall_clock_ms()});
    release();
  });
}

void cancel_punctuation(const context_token& token, const std::weak_ptr<streams::punctuation>& punctuation) {
  static_cast<void>(node_of(token));
  if (const auto scheduled = punctuation.lock()) scheduled->cancel();
}

object context_position(const context_token& token) {
  const streams::context& node = node_of(token);
  const streams::record_origin origin = node.origin();
  return make_tuple({make_message(origin.topic), make_int(origin.partition.value()), make_int(origin.offset.value()),
                     make_int(node.stream_time_ms()), make_int(node.wall_clock_ms())});
}

void request_commit(const context_token& token) {
  node_of(token).request_commit();
}

object get_row(const context_token& token, const std::string& store, const std::string& key,
               std::optional<std::int64_t> as_of_ms) {
  streams::context& node = node_of(token);
  streams::stored_value row;
  const bool is_found = as_of_ms ? node.store<streams::versioned_store>(store).get_as_of(as_bytes(key), *as_of_ms, row)
                                 : node.store<streams::key_value_store>(store).get(as_bytes(key), row);
  return is_found ? make_tuple({make_bytes(as_text(row.bytes)), make_int(row.timestamp_ms)}) : none();
}

/// With `version_ms` it returns the number of a `put_outcome`.
object put_row(const context_token& token, const std::string& store, const std::string& key,
               const std::optional<std::string>& value, std::optional<std::int64_t> version_ms) {
  streams::context& node = node_of(token);
  const std::optional<bytes_view> bytes = value ? std::optional(as_bytes(*value)) : std::nullopt;
  if (version_ms) {
    const auto outcome = node.store<streams::versioned_store>(store).put_version(as_bytes(key), bytes, *version_ms);
    return make_int(static_cast<std::int64_t>(outcome));
  }
  node.store<streams::key_value_store>(store).put(as_bytes(key), bytes, current_call.timestamp_ms);
  return none();
}

object scan_rows(const context_token& token, const std::string& store, const std::optional<std::string>& first,
                 const std::optional<std::string>& last, std::int64_t limit) {
  // A global store is locked during its walk, so Python must not run there.
  std::vector<std::pair<std::string, std::string>> rows;
  node_of(token).store<streams::key_value_store>(store).walk(first ? std::optional(as_bytes(*first)) : std::nullopt,
                                                             last ? std::optional(as_bytes(*last)) : std::nullopt,
                                                             [&](bytes_view key, bytes_view value, std::int64_t) {
                                                               rows.emplace_back(as_text(key), as_text(value));
                                                               return std::ssize(rows) < limit;
                                                             });
  object out = make_list();
  for (const auto& [key, value] : rows) append(out, make_tuple({make_bytes(key), make_bytes(value)}));
  return out;
}

}  // namespace

void bind_processors(module_functions& to) {
  to.add<add_python_processor>("process");
  to.add<forward_record>("forward");
  to.add<encode_current>("encode_current");
  to.add<run_for_stored>("run_for_stored");
  to.add<schedule_punctuation>("schedule");
  to.add<hold_processor_records>("hold_records");
  to.add<call_at_stop>("on_stop");
  to.add<cancel_punctuation>("cancel");
  to.add<context_position>("position");
  to.add<request_commit>("request_commit");
  to.add<get_row>("get_row");
  to.add<put_row>("put_row");
  to.add<scan_rows>("scan_rows");
}

}  // namespace moldau::python
