#pragma once

#include <algorithm>
#include <concepts>
#include <cstring>
#include <deque>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "moldau/connect/connector.hpp"
#include "moldau/connect/sink_declaration.hpp"
#include "moldau/connect/transform.hpp"

namespace moldau::connect {

/// How people name a plug-in in their configurations (`connector.class`, `transforms.x.type`, `value.converter`).
struct plugin_names {
  /// As REST answers show it. A name without its package ("FileStreamSource") answers as well, as in Kafka.
  std::string class_name;
  std::string version = "unknown";
  /// Others that it answers to: the Java class whose place it takes, say.
  std::vector<std::string> aliases = {};
};

/// The connector of a task that needs no other.
template <typename Task>
class single_task : public connector {
 public:
  [[nodiscard]] static config_definition definition() { return Task::definition(); }
  [[nodiscard]] static std::vector<config_mistake> check(const settings& with) {
    if constexpr (requires { Task::check(with); }) {
      return Task::check(with);
    } else {
      return {};
    }
  }
};

namespace detail {

[[nodiscard]] inline properties to_properties(const abi::pair* config, std::uint64_t count) {
  properties out;
  for (std::uint64_t i = 0; i < count; ++i) out.emplace(view(config[i].name), view(config[i].value));
  return out;
}

[[nodiscard]] inline std::vector<topic_offset> to_offsets(const abi::partition_offset* offsets, std::uint64_t count) {
  std::vector<topic_offset> out;
  for (std::uint64_t i = 0; i < count; ++i) {
    out.push_back({std::string(view(offsets[i].topic)), offsets[i].partition, offsets[i].offset});
  }
  return out;
}

[[nodiscard]] inline std::vector<abi::text> lend_all(const std::vector<std::string>& texts) {
  std::vector<abi::text> out;
  for (const std::string& one : texts) out.push_back(lend(one));
  return out;
}

inline void give_definition(const config_definition& keys, abi::key_sink to) {
  std::int32_t order = 0;
  for (const config_key& key : keys) {
    const auto dependents = lend_all(key.dependents);
    const abi::config_key raw{.name = lend(key.name),
                              .default_value = key.default_value ? lend(*key.default_value) : abi::text{nullptr, 0},
                              .doc = lend(key.doc),
                              .group = lend(key.group),
                              .display_name = lend(key.display_name.empty() ? key.name : key.display_name),
                              .dependents = dependents.data(),
                              .dependent_count = dependents.size(),
                              .order = ++order,
                              .type = static_cast<std::uint8_t>(key.type),
                              .importance = static_cast<std::uint8_t>(key.importance),
                              .width = static_cast<std::uint8_t>(key.width),
                              .is_required = static_cast<std::uint8_t>(key.is_required && !key.default_value ? 1 : 0)};
    to.add(to.self, &raw);
  }
}

inline void give_values(const std::vector<config_value>& all, abi::value_sink to) {
  for (const config_value& one : all) {
    const auto recommended = lend_all(one.recommended);
    const auto errors = lend_all(one.errors);
    const abi::config_value raw{.name = lend(one.name),
                                .value = one.value ? lend(*one.value) : abi::text{nullptr, 0},
                                .recommended = recommended.data(),
                                .recommended_count = recommended.size(),
                                .errors = errors.data(),
                                .error_count = errors.size(),
                                .is_visible = one.is_visible ? 1U : 0U};
    to.add(to.self, &raw);
  }
}

/// The functions of one plug-in class. `Type` has the definition.
template <typename Type>
struct described {
  static void definition(abi::key_sink to) { give_definition(Type::definition(), to); }
  static abi::outcome validate(const abi::pair* config, std::uint64_t count, abi::value_sink to) {
    return guarded([&]() -> result<void> {
      const config_definition keys = Type::definition();
      const properties given = to_properties(config, count);
      std::vector<config_value> all = connect::validate(keys, given);
      if constexpr (requires(const settings& with) { Type::check(with); }) {
        for (config_mistake& mistake : Type::check(settings(keys, given))) {
          auto found = std::ranges::find(all, mistake.name, &config_value::name);
          if (found == all.end()) found = all.insert(all.end(), {.name = mistake.name});
          found->errors.push_back(std::move(mistake.message));
        }
      }
      give_values(all, to);
      return {};
    });
  }
  static abi::outcome supports_exactly_once(const abi::pair* config, std::uint64_t count, std::int32_t* answer) {
    return guarded([&]() -> result<void> {
      *answer = Type::supports_exactly_once(settings(Type::definition(), to_properties(config, count))) ? 1 : 0;
      return {};
    });
  }
  static abi::outcome defines_transactions(const abi::pair* config, std::uint64_t count, std::int32_t* answer) {
    return guarded([&]() -> result<void> {
      *answer = Type::defines_transactions(settings(Type::definition(), to_properties(config, count))) ? 1 : 0;
      return {};
    });
  }
  static abi::outcome declare_sink(const abi::pair* config, std::uint64_t count, std::uint8_t* answer) {
    return guarded([&]() -> result<void> {
      const sink_declaration declared = Type::declare(settings({}, to_properties(config, count)));
      std::memcpy(answer, &declared, sizeof declared);
      return {};
    });
  }
};

/// An object of a plug-in with what it was lent: the worker's functions must live as long as it.
template <typename Object, typename Context>
struct held {
  Object object;
  std::optional<Context> context = {};
  /// Sink tasks: the records of the last `put`, whose strings the next one reuses.
  std::vector<record> records = {};
};

template <typename Connector>
struct connector_adapter {
  using self_type = held<Connector, connector_context>;
  static self_type& of(void* self) { return *static_cast<self_type*>(self); }

  static constexpr abi::connector_calls calls{
      .destroy = [](void* self) { delete &of(self); },
      .start =
          [](void* self, const abi::pair* config, std::uint64_t count, const abi::host* by) {
            return guarded([&] {
              of(self).context.emplace(*by);
              return of(self).object.start(settings(Connector::definition(), to_properties(config, count)),
                                           *of(self).context);
            });
          },
      .task_configs =
          [](void* self, std::int32_t most, abi::pair_sink to) {
            return guarded([&]() -> result<void> {
              MOLDAU_TRY_ASSIGN(const std::vector<properties> all, of(self).object.task_configs(most));
              for (const properties& one : all) {
                to.begin(to.self);
                for (const auto& [name, text] : one) to.add(to.self, {lend(name), lend(text)});
              }
              return {};
            });
          },
      .stop =
          [](void* self) {
            return guarded([&]() -> result<void> {
              of(self).object.stop();
              return {};
            });
          },
      .alter_source_offsets =
          [](void* self, const abi::pair* config, std::uint64_t count, const abi::value* offsets,
             std::uint64_t offset_count, std::int32_t* handled) {
            return guarded([&]() -> result<void> {
              std::vector<std::pair<value, value>> all;
              for (std::uint64_t i = 0; i + 1 < offset_count; i += 2) {
                all.emplace_back(value::copy_of(offsets[i]), value::copy_of(offsets[i + 1]));
              }
              connector& target = of(self).object;
              MOLDAU_TRY_ASSIGN(const bool known,
                                target.alter_offsets(settings(Connector::definition(), to_properties(config, count)),
                                                     std::span<const std::pair<value, value>>(all)));
              *handled = known ? 1 : 0;
              return {};
            });
          },
      .alter_sink_offsets =
          [](void* self, const abi::pair* config, std::uint64_t count, const abi::partition_offset* offsets,
             std::uint64_t offset_count, std::int32_t* handled) {
            return guarded([&]() -> result<void> {
              connector& target = of(self).object;
              const std::vector<topic_offset> all = to_offsets(offsets, offset_count);
              MOLDAU_TRY_ASSIGN(const bool known,
                                target.alter_offsets(settings(Connector::definition(), to_properties(config, count)),
                                                     std::span<const topic_offset>(all)));
              *handled = known ? 1 : 0;
              return {};
            });
          }};
  static abi::object<abi::connector_calls> make() {
    try {
      return {new self_type{}, &calls};
    } catch (...) {
      return {nullptr, nullptr};
    }
  }
};

/// As `to = to_record(raw)`, but without allocating names or counting references to schemas that `to` has already.
inline void assign_record(record& to, const abi::record& raw) {
  if (raw.header_count > 0 || to.topic != view(raw.topic) || to.original_topic != view(raw.original_topic) ||
      to.key_schema.raw() != raw.key_type || to.value_schema.raw() != raw.value_type) {
    to = to_record(raw);
    return;
  }
  to.partition = raw.partition >= 0 ? std::optional(raw.partition) : std::nullopt;
  to.key = value::copy_of(raw.key);
  to.value = value::copy_of(raw.content);
  to.timestamp_ms = raw.timestamp_ms >= 0 ? std::optional(raw.timestamp_ms) : std::nullopt;
  to.headers.clear();
  to.source_partition = value::copy_of(raw.source_partition);
  to.source_offset = value::copy_of(raw.source_offset);
  to.offset = raw.offset;
  to.timestamp_type = static_cast<moldau::timestamp_type>(raw.timestamp_type);
  to.original_partition = raw.original_partition;
  to.original_offset = raw.original_offset;
}

template <typename Connector, typename Task, typename Context>
struct task_adapter {
  using self_type = held<Task, Context>;
  static constexpr bool is_source = std::is_base_of_v<source_task, Task>;
  static self_type& of(void* self) { return *static_cast<self_type*>(self); }

  static abi::outcome start(void* self, const abi::pair* config, std::uint64_t count, const abi::host* by) {
    return guarded([&] {
      of(self).context.emplace(*by);
      return of(self).object.start(settings(Connector::definition(), to_properties(config, count)), *of(self).context);
    });
  }
  static abi::outcome stop(void* self) {
    return guarded([&]() -> result<void> {
      of(self).object.stop();
      return {};
    });
  }
  static abi::outcome poll(void* self, abi::record_sink to) {
    return guarded([&]() -> result<void> {
      MOLDAU_TRY_ASSIGN(const std::vector<record> all, of(self).object.poll());
      for (const record& one : all) to.add(to.self, &lent_record(one).raw());
      return {};
    });
  }
  static abi::outcome delivered(void* self, const abi::record* which, std::int32_t partition, std::int64_t offset) {
    return guarded([&]() -> result<void> {
      of(self).object.delivered(to_record(*which), partition, offset);
      return {};
    });
  }
  static abi::outcome commit(void* self) {
    return guarded([&] { return of(self).object.commit(); });
  }
  static abi::outcome open(void* self, const abi::partition_offset* partitions, std::uint64_t count) {
    return guarded([&] { return of(self).object.open(to_offsets(partitions, count)); });
  }
  static abi::outcome close(void* self, const abi::partition_offset* partitions, std::uint64_t count) {
    return guarded([&]() -> result<void> {
      of(self).object.close(to_offsets(partitions, count));
      return {};
    });
  }
  static abi::outcome put(void* self, const abi::record* records, std::uint64_t count) {
    return guarded([&] {
      std::vector<record>& all = of(self).records;
      all.resize(count);
      for (std::uint64_t i = 0; i < count; ++i) assign_record(all[i], records[i]);
      result<void> done = of(self).object.put(all);
      for (record& one : all) {
        one.key = {};
        one.value = {};
        one.headers.clear();
      }
      return done;
    });
  }
  static abi::outcome pre_commit(void* self, const abi::partition_offset* offsets, std::uint64_t count,
                                 abi::offset_sink to) {
    return guarded([&]() -> result<void> {
      MOLDAU_TRY_ASSIGN(const std::vector<topic_offset> safe, of(self).object.pre_commit(to_offsets(offsets, count)));
      for (const topic_offset& one : safe) {
        const abi::partition_offset raw{lend(one.topic), one.partition, 0, one.offset};
        to.add(to.self, &raw);
      }
      return {};
    });
  }

  static constexpr abi::task_calls make_calls() {
    abi::task_calls out{};
    out.destroy = [](void* self) { delete &of(self); };
    out.start = start;
    out.stop = stop;
    if constexpr (is_source) {
      out.poll = poll;
      // Tasks that don't want to hear of every record aren't told.
      if constexpr (!std::is_same_v<decltype(&Task::delivered), decltype(&source_task::delivered)>) {
        out.delivered = delivered;
      }
      out.commit = commit;
    } else {
      out.open = open;
      out.close = close;
      out.put = put;
      out.pre_commit = pre_commit;
    }
    return out;
  }
  static constexpr abi::task_calls calls = make_calls();
  static abi::object<abi::task_calls> make() {
    try {
      return {new self_type{}, &calls};
    } catch (...) {
      return {nullptr, nullptr};
    }
  }
};

template <typename Type, typename Calls>
abi::object<Calls> make_plain(const Calls& calls) {
  try {
    return {new Type{}, &calls};
  } catch (...) {
    return {nullptr, nullptr};
  }
}

template <typename Type>
abi::outcome configure_plain(void* self, const abi::pair* config, std::uint64_t count) {
  return guarded(
      [&] { return static_cast<Type*>(self)->configure(settings(Type::definition(), to_properties(config, count))); });
}

template <typename Type>
struct transform_adapter {
  static constexpr abi::transform_calls calls{
      .destroy = [](void* self) { delete static_cast<Type*>(self); },
      .configure = configure_plain<Type>,
      .apply =
          [](void* self, const abi::record* in, abi::record_sink to) {
            return guarded([&]() -> result<void> {
              MOLDAU_TRY_ASSIGN(const std::optional<record> out, static_cast<Type*>(self)->apply(to_record(*in)));
              if (out) to.add(to.self, &lent_record(*out).raw());
              return {};
            });
          }};
  static abi::object<abi::transform_calls> make() { return make_plain<Type>(calls); }
};

template <typename Type>
struct predicate_adapter {
  static constexpr abi::predicate_calls calls{.destroy = [](void* self) { delete static_cast<Type*>(self); },
                                              .configure = configure_plain<Type>,
                                              .test =
                                                  [](void* self, const abi::record* in, std::int32_t* holds) {
                                                    return guarded([&]() -> result<void> {
                                                      MOLDAU_TRY_ASSIGN(const bool yes,
                                                                        static_cast<Type*>(self)->test(to_record(*in)));
                                                      *holds = yes ? 1 : 0;
                                                      return {};
                                                    });
                                                  }};
  static abi::object<abi::predicate_calls> make() { return make_plain<Type>(calls); }
};

template <typename Type>
struct converter_adapter {
  static constexpr abi::converter_calls calls{
      .destroy = [](void* self) { delete static_cast<Type*>(self); },
      .configure =
          [](void* self, const abi::pair* config, std::uint64_t count, std::int32_t is_key) {
            return guarded([&] {
              return static_cast<Type*>(self)->configure(settings(Type::definition(), to_properties(config, count)),
                                                         is_key != 0);
            });
          },
      .to_bytes =
          [](void* self, abi::text topic, abi::schema* type, const abi::value* in, abi::block** out) {
            return guarded([&]() -> result<void> {
              MOLDAU_TRY_ASSIGN(const auto bytes, static_cast<Type*>(self)->to_bytes(
                                                      view(topic), schema::borrowed(type), value::borrowed(*in)));
              *out = bytes ? value::bytes(*bytes).share().body : nullptr;
              return {};
            });
          },
      .from_bytes =
          [](void* self, abi::text topic, abi::text in, abi::schema** type, abi::value* out) {
            return guarded([&]() -> result<void> {
              std::optional<bytes_view> bytes;
              if (in.data != nullptr) bytes = as_bytes(view(in));
              MOLDAU_TRY_ASSIGN(const typed_value got, static_cast<Type*>(self)->from_bytes(view(topic), bytes));
              *type = got.schema.share();
              *out = got.value.share();
              return {};
            });
          }};
  static abi::object<abi::converter_calls> make() { return make_plain<Type>(calls); }
};

}  // namespace detail

/// All that a shared library offers to workers.
///
///     class clock final : public source_task { … static config_definition definition(); … };
///
///     MOLDAU_CONNECT_LIBRARY(library()
///         .source<clock>({.class_name = "org.example.Clock", .version = "1.0"})
///         .transform<shout>({.class_name = "org.example.Shout", .version = "1.0"}))
///
/// A worker finds it in the `connectors` folder beside its program, or in a folder of `plugin.path`, and loads it when
/// somebody asks for one of its classes. It is never unloaded.
class library {
 public:
  /// `Task` is a `source_task`; without a `Connector` there is one task, which has the definition.
  template <typename Task, typename Connector = single_task<Task>>
  library&& source(plugin_names names) && {
    abi::plugin& made = add<Connector>(abi::plugin_kind::source, std::move(names));
    made.make_connector = detail::connector_adapter<Connector>::make;
    made.make_task = detail::task_adapter<Connector, Task, source_context>::make;
    using declaring = std::conditional_t<std::is_same_v<Connector, single_task<Task>>, Task, Connector>;
    if constexpr (requires { &declaring::supports_exactly_once; }) {
      made.supports_exactly_once = detail::described<declaring>::supports_exactly_once;
    }
    if constexpr (requires { &declaring::defines_transactions; }) {
      made.defines_transactions = detail::described<declaring>::defines_transactions;
    }
    return std::move(*this);
  }
  /// `Task` is a `sink_task`. Without a `Connector` there is one task; most sinks share their partitions among
  /// `tasks.max` of them, by a connector that is an `identical_tasks`. `sink_declaration` explains how it asks for
  /// rows.
  template <typename Task, typename Connector = single_task<Task>>
  library&& sink(plugin_names names) && {
    abi::plugin& made = add<Connector>(abi::plugin_kind::sink, std::move(names));
    made.make_connector = detail::connector_adapter<Connector>::make;
    made.make_task = detail::task_adapter<Connector, Task, sink_context>::make;
    using declaring = std::conditional_t<std::is_same_v<Connector, single_task<Task>>, Task, Connector>;
    if constexpr (requires(const settings& given) {
                    { declaring::declare(given) } -> std::same_as<sink_declaration>;
                  }) {
      made.declare_sink = detail::described<declaring>::declare_sink;
    }
    return std::move(*this);
  }
  template <typename Type>
  library&& transform(plugin_names names) && {
    add<Type>(abi::plugin_kind::transform, std::move(names)).make_transform = detail::transform_adapter<Type>::make;
    return std::move(*this);
  }
  template <typename Type>
  library&& predicate(plugin_names names) && {
    add<Type>(abi::plugin_kind::predicate, std::move(names)).make_predicate = detail::predicate_adapter<Type>::make;
    return std::move(*this);
  }
  template <typename Type>
  library&& converter(plugin_names names) && {
    add<Type>(abi::plugin_kind::converter, std::move(names)).make_converter = detail::converter_adapter<Type>::make;
    return std::move(*this);
  }

  /// For `MOLDAU_CONNECT_LIBRARY`; belongs to this object, which must stay where it is.
  [[nodiscard]] const abi::library* raw() {
    pointers_.clear();
    for (const entry& one : *entries_) pointers_.push_back(&one.raw);
    raw_ = {abi::version, static_cast<std::uint32_t>(pointers_.size()), pointers_.data()};
    return &raw_;
  }

 private:
  struct entry {
    plugin_names names;
    std::vector<abi::text> aliases;
    abi::plugin raw;
  };

  template <typename Described>
  abi::plugin& add(abi::plugin_kind kind, plugin_names names) {
    entry& one = entries_->emplace_back(entry{std::move(names), {}, {}});
    one.aliases = detail::lend_all(one.names.aliases);
    one.raw = {.kind = static_cast<std::uint32_t>(kind),
               .alias_count = static_cast<std::uint32_t>(one.aliases.size()),
               .class_name = detail::lend(one.names.class_name),
               .version = detail::lend(one.names.version),
               .aliases = one.aliases.data(),
               .definition = detail::described<Described>::definition,
               .validate = detail::described<Described>::validate};
    return one.raw;
  }

  std::unique_ptr<std::deque<entry>> entries_ = std::make_unique<std::deque<entry>>();
  std::vector<const abi::plugin*> pointers_;
  abi::library raw_{};
};

}  // namespace moldau::connect

/// Once in a plug-in's library, outside of every namespace: `MOLDAU_CONNECT_LIBRARY(moldau::connect::library()…)`.
#define MOLDAU_CONNECT_LIBRARY(...)                                                                                 \
  extern "C" __attribute__((visibility("default"))) const moldau::connect::abi::library* moldau_connect_library() { \
    static moldau::connect::library all = __VA_ARGS__;                                                              \
    static const moldau::connect::abi::library* const raw = all.raw();                                              \
    return raw;                                                                                                     \
  }
