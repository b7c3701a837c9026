#include "connect/plugins.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <deque>
#include <mutex>

#include "connect/stock.hpp"
#include "moldau/connect/plugin.hpp"

namespace moldau::connect {
namespace {

/// Properties as they cross; points into what it is made of.
std::vector<abi::pair> lend_pairs(const properties& from) {
  std::vector<abi::pair> out;
  for (const auto& [name, text] : from) out.push_back({detail::lend(name), detail::lend(text)});
  return out;
}

std::vector<abi::partition_offset> lend_offsets(std::span<const topic_offset> from) {
  std::vector<abi::partition_offset> out;
  for (const topic_offset& one : from) out.push_back({detail::lend(one.topic), one.partition, 0, one.offset});
  return out;
}

std::vector<std::string> to_texts(const abi::text* texts, std::uint64_t count) {
  std::vector<std::string> out;
  for (std::uint64_t i = 0; i < count; ++i) out.emplace_back(detail::view(texts[i]));
  return out;
}

config_definition read_definition(const abi::plugin& of) {
  config_definition out;
  of.definition({&out, [](void* self, const abi::config_key* one) {
                   auto& to = *static_cast<config_definition*>(self);
                   to.push_back({.name = std::string(detail::view(one->name)),
                                 .type = static_cast<config_type>(one->type),
                                 .is_required = one->is_required != 0,
                                 .importance = static_cast<importance>(one->importance),
                                 .doc = std::string(detail::view(one->doc)),
                                 .group = std::string(detail::view(one->group)),
                                 .width = static_cast<width>(one->width),
                                 .display_name = std::string(detail::view(one->display_name)),
                                 .dependents = to_texts(one->dependents, one->dependent_count)});
                   if (one->default_value.data != nullptr) {
                     to.back().default_value = std::string(detail::view(one->default_value));
                   }
                 }});
  return out;
}

result<std::vector<config_value>> read_validation(const abi::plugin& of, const properties& given) {
  std::vector<config_value> out;
  const auto pairs = lend_pairs(given);
  const abi::outcome done = of.validate(
      pairs.data(), pairs.size(), {&out, [](void* self, const abi::config_value* one) {
                                     auto& to = *static_cast<std::vector<config_value>*>(self);
                                     to.push_back({.name = std::string(detail::view(one->name)),
                                                   .recommended = to_texts(one->recommended, one->recommended_count),
                                                   .errors = to_texts(one->errors, one->error_count),
                                                   .is_visible = one->is_visible != 0});
                                     if (one->value.data != nullptr) {
                                       to.back().value = std::string(detail::view(one->value));
                                     }
                                   }});
  MOLDAU_TRY(detail::to_result(done));
  return out;
}

/// Transforms and the like of libraries, as if they were built in.
template <typename Calls>
class loaded {
 public:
  explicit loaded(abi::object<Calls> of) : raw_(of) {}
  loaded(const loaded&) = delete;
  loaded& operator=(const loaded&) = delete;
  ~loaded() { raw_.calls->destroy(raw_.self); }

  abi::object<Calls> raw_;
};

class loaded_transform final : public transform {
 public:
  explicit loaded_transform(abi::object<abi::transform_calls> of) : of_(of) {}
  result<void> configure(const settings& with) override {
    const auto pairs = lend_pairs(with.all());
    return detail::to_result(of_.raw_.calls->configure(of_.raw_.self, pairs.data(), pairs.size()));
  }
  result<std::optional<record>> apply(record in) override {
    std::optional<record> out;
    const detail::lent_record lent(in);
    const abi::record_sink to{&out, [](void* self, const abi::record* one) {
                                *static_cast<std::optional<record>*>(self) = detail::to_record(*one);
                              }};
    MOLDAU_TRY(detail::to_result(of_.raw_.calls->apply(of_.raw_.self, &lent.raw(), to)));
    return out;
  }

 private:
  loaded<abi::transform_calls> of_;
};

class loaded_predicate final : public predicate {
 public:
  explicit loaded_predicate(abi::object<abi::predicate_calls> of) : of_(of) {}
  result<void> configure(const settings& with) override {
    const auto pairs = lend_pairs(with.all());
    return detail::to_result(of_.raw_.calls->configure(of_.raw_.self, pairs.data(), pairs.size()));
  }
  result<bool> test(const record& of) override {
    const detail::lent_record lent(of);
    std::int32_t holds = 0;
    MOLDAU_TRY(detail::to_result(of_.raw_.calls->test(of_.raw_.self, &lent.raw(), &holds)));
    return holds != 0;
  }

 private:
  loaded<abi::predicate_calls> of_;
};

class loaded_converter final : public converter {
 public:
  explicit loaded_converter(abi::object<abi::converter_calls> of) : of_(of) {}
  result<void> configure(const settings& with, bool is_key) override {
    const auto pairs = lend_pairs(with.all());
    return detail::to_result(of_.raw_.calls->configure(of_.raw_.self, pairs.data(), pairs.size(), is_key ? 1 : 0));
  }
  result<std::optional<shared_bytes>> to_bytes(std::string_view topic, const schema& type, const value& in) override {
    abi::block* out = nullptr;
    MOLDAU_TRY(
        detail::to_result(of_.raw_.calls->to_bytes(of_.raw_.self, detail::lend(topic), type.raw(), &in.raw(), &out)));
    if (out == nullptr) return std::nullopt;
    const value held(abi::value{.kind = static_cast<std::uint8_t>(value_kind::bytes), .body = out});
    return shared_bytes::copy_of(held.bytes());
  }
  result<typed_value> from_bytes(std::string_view topic, std::optional<bytes_view> in) override {
    abi::schema* type = nullptr;
    abi::value out{};
    const abi::text bytes = in ? detail::lend(as_text(*in)) : abi::text{nullptr, 0};
    MOLDAU_TRY(detail::to_result(of_.raw_.calls->from_bytes(of_.raw_.self, detail::lend(topic), bytes, &type, &out)));
    return typed_value{schema(type), value(out)};
  }

 private:
  loaded<abi::converter_calls> of_;
};

template <typename Wrapped, typename Made, typename Calls>
std::function<std::unique_ptr<Made>()> maker(abi::object<Calls> (*make)()) {
  return [make]() -> std::unique_ptr<Made> {
    const auto made = make();
    return made.self == nullptr ? nullptr : std::make_unique<Wrapped>(made);
  };
}

std::function<result<bool>(const properties&)> question(decltype(abi::plugin::supports_exactly_once) ask) {
  if (ask == nullptr) return {};
  return [ask](const properties& given) -> result<bool> {
    const auto pairs = lend_pairs(given);
    std::int32_t answer = 0;
    MOLDAU_TRY(detail::to_result(ask(pairs.data(), pairs.size(), &answer)));
    return answer != 0;
  };
}

result<sink_declaration> read_declaration(const abi::plugin& of, const properties& given) {
  const auto pairs = lend_pairs(given);
  sink_declaration out;
  MOLDAU_TRY(detail::to_result(of.declare_sink(pairs.data(), pairs.size(), reinterpret_cast<std::uint8_t*>(&out))));
  return out;
}

plugin from_library(const abi::plugin& raw) {
  plugin out{.kind = static_cast<abi::plugin_kind>(raw.kind),
             .class_name = std::string(detail::view(raw.class_name)),
             .version = std::string(detail::view(raw.version)),
             .aliases = to_texts(raw.aliases, raw.alias_count),
             .definition = [&raw] { return read_definition(raw); },
             .validate = [&raw](const properties& given) { return read_validation(raw, given); }};
  switch (out.kind) {
    case abi::plugin_kind::source:
    case abi::plugin_kind::sink:
      out.make_connector = maker<loaded_connector, loaded_connector>(raw.make_connector);
      out.make_task = maker<loaded_task, loaded_task>(raw.make_task);
      out.supports_exactly_once = question(raw.supports_exactly_once);
      out.defines_transactions = question(raw.defines_transactions);
      if (raw.declare_sink != nullptr) {
        out.declare_sink = [&raw](const properties& given) { return read_declaration(raw, given); };
      }
      break;
    case abi::plugin_kind::transform:
      out.make_transform = maker<loaded_transform, transform>(raw.make_transform);
      break;
    case abi::plugin_kind::predicate:
      out.make_predicate = maker<loaded_predicate, predicate>(raw.make_predicate);
      break;
    case abi::plugin_kind::converter:
      out.make_converter = maker<loaded_converter, converter>(raw.make_converter);
      break;
  }
  return out;
}

}  // namespace

result<void> loaded_connector::start(const properties& with, const abi::host& by) {
  const auto pairs = lend_pairs(with);
  return detail::to_result(raw_.calls->start(raw_.self, pairs.data(), pairs.size(), &by));
}
result<std::vector<properties>> loaded_connector::task_configs(std::int32_t most) {
  std::vector<properties> out;
  const abi::pair_sink to{&out, [](void* self) { static_cast<std::vector<properties>*>(self)->emplace_back(); },
                          [](void* self, abi::pair one) {
                            static_cast<std::vector<properties>*>(self)->back().insert_or_assign(
                                std::string(detail::view(one.name)), std::string(detail::view(one.value)));
                          }};
  MOLDAU_TRY(detail::to_result(raw_.calls->task_configs(raw_.self, most, to)));
  return out;
}
void loaded_connector::stop() {
  static_cast<void>(detail::to_result(raw_.calls->stop(raw_.self)));
}
result<void> loaded_connector::alter_offsets(const properties& with, std::span<const std::pair<value, value>> offsets) {
  const auto pairs = lend_pairs(with);
  std::vector<abi::value> raw;
  for (const auto& [partition, offset] : offsets) {
    raw.push_back(partition.raw());
    raw.push_back(offset.raw());
  }
  std::int32_t handled = 0;
  return detail::to_result(
      raw_.calls->alter_source_offsets(raw_.self, pairs.data(), pairs.size(), raw.data(), raw.size(), &handled));
}
result<void> loaded_connector::alter_offsets(const properties& with, std::span<const topic_offset> offsets) {
  const auto pairs = lend_pairs(with);
  const auto raw = lend_offsets(offsets);
  std::int32_t handled = 0;
  return detail::to_result(
      raw_.calls->alter_sink_offsets(raw_.self, pairs.data(), pairs.size(), raw.data(), raw.size(), &handled));
}

result<void> loaded_task::start(const properties& with, const abi::host& by) {
  const auto pairs = lend_pairs(with);
  return detail::to_result(raw_.calls->start(raw_.self, pairs.data(), pairs.size(), &by));
}
void loaded_task::stop() {
  static_cast<void>(detail::to_result(raw_.calls->stop(raw_.self)));
}
result<void> loaded_task::poll(std::vector<record>& into) {
  if (raw_.calls->poll == nullptr) return {};
  return detail::to_result(raw_.calls->poll(raw_.self, {&into, [](void* self, const abi::record* one) {
                                                          static_cast<std::vector<record>*>(self)->push_back(
                                                              detail::to_record(*one));
                                                        }}));
}
void loaded_task::delivered(const record& which, std::int32_t partition, std::int64_t offset) {
  if (raw_.calls->delivered == nullptr) return;
  const detail::lent_record lent(which);
  static_cast<void>(detail::to_result(raw_.calls->delivered(raw_.self, &lent.raw(), partition, offset)));
}
result<void> loaded_task::commit() {
  return raw_.calls->commit == nullptr ? result<void>() : detail::to_result(raw_.calls->commit(raw_.self));
}
result<void> loaded_task::open(std::span<const topic_offset> partitions) {
  if (raw_.calls->open == nullptr) return {};
  const auto raw = lend_offsets(partitions);
  return detail::to_result(raw_.calls->open(raw_.self, raw.data(), raw.size()));
}
void loaded_task::close(std::span<const topic_offset> partitions) {
  if (raw_.calls->close == nullptr) return;
  const auto raw = lend_offsets(partitions);
  static_cast<void>(detail::to_result(raw_.calls->close(raw_.self, raw.data(), raw.size())));
}
result<void> loaded_task::put(std::span<const record> records) {
  if (raw_.calls->put == nullptr) return fatal("this task takes no records");
  std::vector<detail::lent_record> lent;
  lent.reserve(records.size());
  std::vector<abi::record> raw;
  raw.reserve(records.size());
  for (const record& one : records) raw.push_back(lent.emplace_back(one).raw());
  return detail::to_result(raw_.calls->put(raw_.self, raw.data(), raw.size()));
}
result<std::vector<topic_offset>> loaded_task::pre_commit(std::span<const topic_offset> handed_over) {
  std::vector<topic_offset> out;
  if (raw_.calls->pre_commit == nullptr) return out;
  const auto raw = lend_offsets(handed_over);
  const abi::offset_sink to{&out, [](void* self, const abi::partition_offset* one) {
                              static_cast<std::vector<topic_offset>*>(self)->push_back(
                                  {std::string(detail::view(one->topic)), one->partition, one->offset});
                            }};
  MOLDAU_TRY(detail::to_result(raw_.calls->pre_commit(raw_.self, raw.data(), raw.size(), to)));
  return out;
}

std::string_view plugin::type_name() const {
  switch (kind) {
    case abi::plugin_kind::source:
      return "source";
    case abi::plugin_kind::sink:
      return "sink";
    case abi::plugin_kind::transform:
      return "transformation";
    case abi::plugin_kind::predicate:
      return "predicate";
    case abi::plugin_kind::converter:
      return is_for_records ? "converter" : "header_converter";
  }
  return "";
}

bool plugin::answers_to(std::string_view name) const {
  const auto matches = [&](std::string_view known) {
    if (name == known) return true;
    const std::string_view bare = known.substr(known.rfind('.') + 1);
    return name == bare || (is_connector() && bare.ends_with("Connector") && name == bare.substr(0, bare.size() - 9));
  };
  return matches(class_name) || std::ranges::any_of(aliases, matches);
}

struct plugins::state {
  library_loader loader;
  std::vector<std::string> folders;
  std::mutex mutex;
  bool is_loaded = false;
  /// Nothing in it moves or goes.
  std::deque<plugin> all;
  std::vector<std::string> problems;
};

plugins::plugins(library_loader loader, std::vector<std::string> folders) : state_(std::make_unique<state>()) {
  state_->loader = std::move(loader);
  state_->folders = std::move(folders);
  for (plugin& one : stock_plugins()) state_->all.push_back(std::move(one));
}
plugins::~plugins() = default;

void plugins::add_library(const std::string& file) {
  const auto opened = state_->loader.open(file);
  if (!opened) {
    state_->problems.push_back(opened.error().message);
    return;
  }
  const abi::library& library = **opened;
  if (library.abi_version != abi::version) {
    state_->problems.push_back(
        fmt::format("{} was built for version {} of the plug-in interface; this worker has {}. Compile it again with "
                    "the headers of this release",
                    file, library.abi_version, abi::version));
    return;
  }
  for (std::uint32_t i = 0; i < library.plugin_count; ++i) {
    plugin made = from_library(*library.plugins[i]);
    // The first folder wins, as in a search path.
    if (std::ranges::find(state_->all, made.class_name, &plugin::class_name) == state_->all.end()) {
      state_->all.push_back(std::move(made));
    }
  }
}

void plugins::load() {
  if (std::exchange(state_->is_loaded, true) || !state_->loader.list) return;
  for (const std::string& folder : state_->folders) {
    for (const std::string& file : state_->loader.list(folder)) add_library(file);
  }
}

const plugin* plugins::look(const std::function<bool(const plugin&)>& wanted) {
  const std::lock_guard held(state_->mutex);
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto found = std::ranges::find_if(state_->all, wanted);
    if (found != state_->all.end()) return &*found;
    load();
  }
  return nullptr;
}

result<const plugin*> plugins::find(abi::plugin_kind kind, std::string_view name) {
  const plugin* const found = look([&](const plugin& one) { return one.kind == kind && one.answers_to(name); });
  if (found != nullptr) return found;
  std::vector<std::string> known;
  for (const plugin* one : all()) {
    if (one->kind == kind) known.push_back(one->class_name);
  }
  return fail(errc::not_found, fmt::format("no plug-in of this kind is called '{}'; there are {}", name,
                                           known.empty() ? "none" : fmt::format("{}", fmt::join(known, ", "))));
}

result<const plugin*> plugins::find_connector(std::string_view name) {
  const plugin* const found = look([&](const plugin& one) { return one.is_connector() && one.answers_to(name); });
  if (found != nullptr) return found;
  if (name == "io.debezium.connector.jdbc.JdbcSinkConnector") {
    return fail(errc::not_found,
                "Debezium's JDBC sink isn't available. Use the SQL sink, io.confluent.connect.jdbc.JdbcSinkConnector. "
                "It has connection.user for connection.username, pk.mode for "
                "primary.key.mode, pk.fields for primary.key.fields, table.name.format for collection.name.format, and "
                "auto.create=true with auto.evolve=true for schema.evolution=basic");
  }
  std::vector<std::string> known;
  for (const plugin* one : all()) {
    if (one->is_connector()) known.push_back(one->class_name);
  }
  std::string why = fmt::format(
      "Failed to find any class that implements Connector and which name matches {}, available connectors are: {}",
      name, known.empty() ? std::string("none") : fmt::format("{}", fmt::join(known, ", ")));
  why += "\n" + search_advice();
  for (const std::string& one : problems()) why += "\n" + one;
  return fail(errc::not_found, std::move(why));
}

const plugin* plugins::find_any(std::string_view name) {
  return look([&](const plugin& one) { return one.answers_to(name); });
}

std::vector<const plugin*> plugins::all() {
  const std::lock_guard held(state_->mutex);
  load();
  std::vector<const plugin*> out;
  for (const plugin& one : state_->all) out.push_back(&one);
  std::ranges::sort(out, {}, &plugin::class_name);
  return out;
}

bool plugins::has_libraries() const {
  return state_->loader.list && std::ranges::any_of(state_->folders, [&](const std::string& folder) {
           return !state_->loader.list(folder).empty();
         });
}

std::string plugins::search_advice() const {
  if (has_libraries()) {
    return fmt::format(
        "Check the spelling of connector.class. Java connectors can't be loaded. The worker looked for connectors "
        "(*.so) in: {}; plugin.path adds folders",
        fmt::join(state_->folders, ", "));
  }
  return fmt::format(
      "The worker looked for connectors (*.so) in: {}. Install or build the stock connectors (./dev build in a "
      "checkout), or set plugin.path to a folder with connectors; then restart the worker",
      fmt::join(state_->folders, ", "));
}

std::vector<std::string> plugins::problems() {
  const std::lock_guard held(state_->mutex);
  return state_->problems;
}

}  // namespace moldau::connect
