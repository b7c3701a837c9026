#pragma once

#include <cstddef>
#include <cstdint>

/// What crosses the border between a Connect worker and a plug-in: C types only, so that both sides may come from
/// different compilers and standard libraries. Connectors are written against the classes in the other headers
/// (`connector.hpp` first), which stand on both sides of this border and hide it.
///
/// Rules that hold everywhere here:
/// - What is passed is lent for the call. Who keeps it, counts a reference (`references`) and drops it later.
/// - What is counted is taken away by the side that made it (`destroy`); so a plug-in is never unloaded.
/// - No exception crosses.
namespace moldau::connect::abi {

/// A worker loads only libraries of its own version. Raise it with every change here or to `sink_declaration`.
inline constexpr std::uint32_t version = 2;

/// A borrowed string.
struct text {
  const char* data;
  std::uint64_t size;
};

/// A name and its value.
struct pair {
  text name;
  text value;
};

/// A counted piece of memory; what it holds (characters, bytes, or values) lies behind it.
struct alignas(8) block {
  std::int32_t references;
  /// Bytes, or values.
  std::uint32_t size;
  void (*destroy)(block*);
};

struct schema;

/// See `value_kind` for `kind`.
struct value {
  std::uint8_t kind;
  std::uint8_t reserved[3];
  /// Of a decimal.
  std::int32_t scale;
  union {
    std::int64_t integer;
    double number;
    block* body;
    schema* type;
  };
};

/// A field of a struct's schema.
struct field {
  text name;
  schema* type;
};

/// The reference-counted form of `connect::schema`.
struct schema {
  std::int32_t references;
  std::uint8_t type;
  std::uint8_t is_optional;
  std::uint8_t has_version;
  std::uint8_t has_default;
  std::int32_t version;
  std::uint32_t field_count;
  std::uint32_t parameter_count;
  std::uint32_t reserved;
  void (*destroy)(schema*);
  /// Without data: none.
  text name;
  text doc;
  value default_value;
  const field* fields;
  const pair* parameters;
  schema* key_type;
  /// Of an array's items, or a map's values.
  schema* item_type;
};

/// A record's header.
struct header {
  text name;
  schema* type;
  value content;
};

/// A record as it passes between the worker and a plug-in.
struct record {
  text topic;
  schema* key_type;
  value key;
  schema* value_type;
  value content;
  std::int64_t timestamp_ms;
  const header* headers;
  std::uint64_t header_count;
  /// -1: none.
  std::int32_t partition;
  std::int8_t timestamp_type;
  std::uint8_t reserved[3];
  /// Of sources.
  value source_partition;
  value source_offset;
  /// Of sinks.
  std::int64_t offset;
  text original_topic;
  std::int64_t original_offset;
  std::int32_t original_partition;
  std::int32_t reserved_too;
};

/// An offset in one partition of a topic.
struct partition_offset {
  text topic;
  std::int32_t partition;
  std::int32_t reserved;
  std::int64_t offset;
};

/// What a call came to. `code` is a `moldau::errc`, 0 for success; the message's reference goes to the caller.
struct outcome {
  std::int32_t code;
  std::int32_t reserved;
  block* message;
};

/// Takes what a call returns, as many times as there are things.
struct text_sink {
  void* self;
  void (*add)(void* self, text one);
};
/// Receives maps of names and values.
struct pair_sink {
  void* self;
  /// A map begins.
  void (*begin)(void* self);
  void (*add)(void* self, pair one);
};
/// Receives records.
struct record_sink {
  void* self;
  void (*add)(void* self, const record* one);
};
/// Receives partitions' offsets.
struct offset_sink {
  void* self;
  void (*add)(void* self, const partition_offset* one);
};

/// One property of a plug-in; `config_key` says what the members mean.
struct config_key {
  text name;
  text default_value;
  text doc;
  text group;
  text display_name;
  const text* dependents;
  std::uint64_t dependent_count;
  std::int32_t order;
  std::uint8_t type;
  std::uint8_t importance;
  std::uint8_t width;
  std::uint8_t is_required;
};
/// Receives the definitions of properties.
struct key_sink {
  void* self;
  void (*add)(void* self, const config_key* one);
};

/// What validation says of one property.
struct config_value {
  text name;
  /// Without data: null.
  text value;
  const text* recommended;
  std::uint64_t recommended_count;
  const text* errors;
  std::uint64_t error_count;
  std::uint64_t is_visible;
};
/// Receives the results of validating properties.
struct value_sink {
  void* self;
  void (*add)(void* self, const config_value* one);
};

/// Who ends the transactions of a source task.
enum class transaction_mode : std::int32_t { none = 0, worker = 1, task = 2 };

/// What the worker does for a connector or a task. Any thread may call, until the plug-in's object is destroyed.
struct host {
  void* self;
  /// 0 debug, 1 info, 2 warning, 3 error.
  void (*log)(void* self, std::int32_t severity, text line);
  std::int32_t (*is_stopping)(void* self);
  /// Waits so many milliseconds; 0 if the worker wants it to stop, 1 otherwise.
  std::int32_t (*wait)(void* self, std::int64_t time_ms);
  /// Connectors only.
  void (*request_reconfiguration)(void* self);
  void (*fail)(void* self, std::int32_t code, text message);
  /// Null if nothing is stored; a reference goes to the caller. For sinks it answers queries about their partitions.
  value (*stored_offset)(void* self, const value* partition);
  /// Sinks only.
  void (*pause)(void* self, text topic, std::int32_t partition);
  void (*resume)(void* self, text topic, std::int32_t partition);
  void (*seek)(void* self, const partition_offset* to);
  void (*retry_after)(void* self, std::int64_t time_ms);
  void (*request_commit)(void* self);
  outcome (*report)(void* self, const record* which, std::int32_t code, text message);
  /// For sources. These three may be null.
  transaction_mode (*transactions)(void* self);
  /// Commits (1) or aborts (0) after the record with this index in the current poll; -1: after the whole poll.
  void (*end_transaction)(void* self, std::int32_t commit, std::int64_t record_index);
  std::int32_t (*is_preview)(void* self);
};

/// The functions of a connector.
struct connector_calls {
  void (*destroy)(void* self);
  outcome (*start)(void* self, const pair* config, std::uint64_t count, const host* by);
  outcome (*task_configs)(void* self, std::int32_t most, pair_sink to);
  outcome (*stop)(void* self);
  /// Sources: partitions and offsets in turn. 1 in `handled` if the plug-in knows what to do with them.
  outcome (*alter_source_offsets)(void* self, const pair* config, std::uint64_t count, const value* offsets,
                                  std::uint64_t offset_count, std::int32_t* handled);
  outcome (*alter_sink_offsets)(void* self, const pair* config, std::uint64_t count, const partition_offset* offsets,
                                std::uint64_t offset_count, std::int32_t* handled);
};

/// The functions of a source or sink task.
struct task_calls {
  void (*destroy)(void* self);
  outcome (*start)(void* self, const pair* config, std::uint64_t count, const host* by);
  outcome (*stop)(void* self);
  /// Sources.
  outcome (*poll)(void* self, record_sink to);
  outcome (*delivered)(void* self, const record* which, std::int32_t partition, std::int64_t offset);
  outcome (*commit)(void* self);
  /// Sinks.
  outcome (*open)(void* self, const partition_offset* partitions, std::uint64_t count);
  outcome (*close)(void* self, const partition_offset* partitions, std::uint64_t count);
  outcome (*put)(void* self, const record* records, std::uint64_t count);
  outcome (*pre_commit)(void* self, const partition_offset* offsets, std::uint64_t count, offset_sink to);
};

/// The functions of a transform.
struct transform_calls {
  void (*destroy)(void* self);
  outcome (*configure)(void* self, const pair* config, std::uint64_t count);
  /// Gives the record to go on with, or none.
  outcome (*apply)(void* self, const record* in, record_sink to);
};

/// The functions of a predicate.
struct predicate_calls {
  void (*destroy)(void* self);
  outcome (*configure)(void* self, const pair* config, std::uint64_t count);
  outcome (*test)(void* self, const record* in, std::int32_t* holds);
};

/// The functions of a converter.
struct converter_calls {
  void (*destroy)(void* self);
  outcome (*configure)(void* self, const pair* config, std::uint64_t count, std::int32_t is_key);
  /// A null `out` is a null message; otherwise a reference goes to the caller.
  outcome (*to_bytes)(void* self, text topic, schema* type, const value* in, block** out);
  /// `in` without data is a null message. References to both go to the caller.
  outcome (*from_bytes)(void* self, text topic, text in, schema** type, value* out);
};

/// An object and its functions; null if the plug-in couldn't make one.
template <typename Calls>
struct object {
  void* self;
  const Calls* calls;
};

/// The kind of a plug-in.
enum class plugin_kind : std::uint32_t { source = 0, sink = 1, transform = 2, predicate = 3, converter = 4 };

/// One class that a library offers. Only the `make` of its kind is set.
struct plugin {
  std::uint32_t kind;
  std::uint32_t alias_count;
  text class_name;
  text version;
  /// Other class names that it answers to.
  const text* aliases;
  void (*definition)(key_sink to);
  outcome (*validate)(const pair* config, std::uint64_t count, value_sink to);
  object<connector_calls> (*make_connector)();
  object<task_calls> (*make_task)();
  object<transform_calls> (*make_transform)();
  object<predicate_calls> (*make_predicate)();
  object<converter_calls> (*make_converter)();
  /// Sources: 1 or 0 in `answer`. Null if the class doesn't say.
  outcome (*supports_exactly_once)(const pair* config, std::uint64_t count, std::int32_t* answer);
  outcome (*defines_transactions)(const pair* config, std::uint64_t count, std::int32_t* answer);
  /// Sinks: writes the bytes of a `sink_declaration` to `answer`. Null if the class declares nothing.
  outcome (*declare_sink)(const pair* config, std::uint64_t count, std::uint8_t* answer);
};

/// The plug-ins of one shared library.
struct library {
  /// `abi::version` of the header that it was built with.
  std::uint32_t abi_version;
  std::uint32_t plugin_count;
  const plugin* const* plugins;
};

/// What a plug-in's library exports, by the name `moldau_connect_library`.
using library_function = const library* (*)();

}  // namespace moldau::connect::abi
