#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/connect/connector.hpp"
#include "moldau/connect/sink_declaration.hpp"
#include "moldau/connect/transform.hpp"

namespace moldau::connect {

/// The release of Kafka Connect that this is like; its own plug-ins have the same version.
inline constexpr std::string_view kafka_release = "4.3.1";

/// A connector of a plug-in: its functions in C++ again.
class loaded_connector {
 public:
  explicit loaded_connector(abi::object<abi::connector_calls> of) : raw_(of) {}
  loaded_connector(const loaded_connector&) = delete;
  loaded_connector& operator=(const loaded_connector&) = delete;
  ~loaded_connector() { raw_.calls->destroy(raw_.self); }

  /// `by` must outlive this object.
  [[nodiscard]] result<void> start(const properties& with, const abi::host& by);
  [[nodiscard]] result<std::vector<properties>> task_configs(std::int32_t most);
  void stop();
  [[nodiscard]] result<void> alter_offsets(const properties& with, std::span<const std::pair<value, value>> offsets);
  [[nodiscard]] result<void> alter_offsets(const properties& with, std::span<const topic_offset> offsets);

 private:
  abi::object<abi::connector_calls> raw_;
};

/// A task of a plug-in, likewise. A call that its kind doesn't have does nothing.
class loaded_task {
 public:
  explicit loaded_task(abi::object<abi::task_calls> of) : raw_(of) {}
  loaded_task(const loaded_task&) = delete;
  loaded_task& operator=(const loaded_task&) = delete;
  ~loaded_task() { raw_.calls->destroy(raw_.self); }

  [[nodiscard]] result<void> start(const properties& with, const abi::host& by);
  void stop();
  [[nodiscard]] result<void> poll(std::vector<record>& into);
  /// As records cross, without a copy: what is lent lives for the call.
  [[nodiscard]] result<void> poll(abi::record_sink to) {
    return raw_.calls->poll == nullptr ? result<void>() : detail::to_result(raw_.calls->poll(raw_.self, to));
  }
  [[nodiscard]] result<void> put(std::span<const abi::record> records) {
    if (raw_.calls->put == nullptr) return fatal("this task takes no records");
    return detail::to_result(raw_.calls->put(raw_.self, records.data(), records.size()));
  }
  [[nodiscard]] bool hears_of_deliveries() const { return raw_.calls->delivered != nullptr; }
  void delivered(const record& which, std::int32_t partition, std::int64_t offset);
  [[nodiscard]] result<void> commit();
  [[nodiscard]] result<void> open(std::span<const topic_offset> partitions);
  void close(std::span<const topic_offset> partitions);
  [[nodiscard]] result<void> put(std::span<const record> records);
  [[nodiscard]] result<std::vector<topic_offset>> pre_commit(std::span<const topic_offset> handed_over);

 private:
  abi::object<abi::task_calls> raw_;
};

/// One class that configurations may name, built in or from a library.
struct plugin {
  abi::plugin_kind kind;
  std::string class_name;
  std::string version;
  std::vector<std::string> aliases = {};
  std::function<config_definition()> definition = {};
  /// One result a property of the definition, and more where several properties don't go together.
  std::function<result<std::vector<config_value>>(const properties&)> validate = {};
  std::function<std::unique_ptr<loaded_connector>()> make_connector = {};
  std::function<std::unique_ptr<loaded_task>()> make_task = {};
  std::function<std::unique_ptr<transform>()> make_transform = {};
  std::function<std::unique_ptr<predicate>()> make_predicate = {};
  std::function<std::unique_ptr<converter>()> make_converter = {};
  /// Of a source, for these properties. Null if its class doesn't say.
  std::function<result<bool>(const properties&)> supports_exactly_once = {};
  std::function<result<bool>(const properties&)> defines_transactions = {};
  /// Of a sink, for these properties. It gives the defaults if the class declares nothing.
  std::function<result<sink_declaration>(const properties&)> declare_sink = [](const properties&) {
    return result<sink_declaration>();
  };
  /// A converter of headers, of keys and values, or of all.
  bool is_for_headers = true;
  bool is_for_records = true;

  /// "sink", "transformation", ... as REST says it.
  [[nodiscard]] std::string_view type_name() const;
  [[nodiscard]] bool is_connector() const { return kind == abi::plugin_kind::source || kind == abi::plugin_kind::sink; }
  /// Whether `name` means this: the class, its name without package, that without "Connector", or an alias.
  [[nodiscard]] bool answers_to(std::string_view name) const;
};

/// Lists and opens shared libraries; `apps/moldau` gives the real one.
struct library_loader {
  /// The libraries of a folder (or the file itself), sorted; none if there is no such folder.
  std::function<std::vector<std::string>(const std::string& path)> list;
  /// Errors: `errc::io_error`, with what the system says.
  std::function<result<const abi::library*>(const std::string& file)> open;
};

/// All plug-ins that a worker can use: the stock converters, transforms and predicates, and those of libraries, which
/// are opened when somebody asks for a connector or for a class that isn't known yet. Any thread.
class plugins {
 public:
  /// `folders`: of `plugin.path`, and the one beside the program.
  plugins(library_loader loader, std::vector<std::string> folders);
  ~plugins();

  /// Errors: `errc::not_found`, with the classes that there are.
  [[nodiscard]] result<const plugin*> find(abi::plugin_kind kind, std::string_view name);
  [[nodiscard]] result<const plugin*> find_connector(std::string_view name);
  /// Of any kind; null if there is none.
  [[nodiscard]] const plugin* find_any(std::string_view name);
  /// Sorted by class name.
  [[nodiscard]] std::vector<const plugin*> all();
  /// Libraries that couldn't be opened, a sentence each.
  [[nodiscard]] std::vector<std::string> problems();
  /// Whether any folder holds a library. Opens none.
  [[nodiscard]] bool has_libraries() const;
  /// Names the folders that are searched, and says how to add connectors.
  [[nodiscard]] std::string search_advice() const;

 private:
  void add_library(const std::string& file);
  /// Opens what hasn't been opened.
  void load();
  [[nodiscard]] const plugin* look(const std::function<bool(const plugin&)>& wanted);

  struct state;
  std::unique_ptr<state> state_;
};

}  // namespace moldau::connect
