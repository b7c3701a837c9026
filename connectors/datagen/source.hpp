#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "generator.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connectors::datagen {

class datagen_source : public connect::connector {
 public:
  [[nodiscard]] static connect::config_definition definition();
  /// Also generates a few records, since some annotations only fail then.
  [[nodiscard]] static std::vector<connect::config_mistake> check(const connect::settings& with);
  /// Each record's offset holds the state of its task.
  [[nodiscard]] static bool supports_exactly_once(const connect::settings& /*with*/) { return true; }

  result<std::vector<connect::properties>> task_configs(std::int32_t most) override;
};

/// Its offsets and headers have the names of Confluent's connector, so a migrated task keeps its count.
class datagen_task : public connect::source_task {
 public:
  result<void> start(const connect::settings& with, connect::source_context& context) override;
  result<std::vector<connect::record>> poll() override;

 private:
  result<connect::record> make_record();
  [[nodiscard]] bool is_done() const { return iterations_ > 0 && iteration_ >= iterations_; }

  connect::source_context* context_ = nullptr;
  record_generator generator_;
  std::string topic_;
  std::optional<std::size_t> key_field_;
  std::int64_t interval_ms_max_ = 0;
  std::int64_t iterations_ = 0;
  std::int64_t task_id_ = 0;
  connect::value partition_;
  /// The number of earlier starts that stored an offset.
  std::int64_t generation_ = 0;
  std::int64_t iteration_ = 0;
  /// Of the next record.
  std::uint64_t seed_ = 0;
};

}  // namespace moldau::connectors::datagen
