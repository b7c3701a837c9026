#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "../sink.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connectors::clickhouse {

inline connect::value json(std::string_view text) {
  return values::parse_json(text).value();
}

inline connect::record row_at(std::int64_t offset, const connect::value& content, const std::string& table = "t") {
  return {.topic = table,
          .partition = 0,
          .value = content,
          .timestamp_ms = 1000 + offset,
          .offset = offset,
          .original_topic = "t",
          .original_partition = 0,
          .original_offset = offset};
}

inline connect::settings settings_for(const std::string& url, connect::properties given = {}) {
  given.insert(
      {{"name", "test"}, {"hostname", "127.0.0.1"}, {"port", url.substr(url.rfind(':') + 1)}, {"password", "secret"}});
  // The Java connector's forms. tests/connect/connectors has the others.
  given.emplace("moldau.typed.values", "false");
  return {sink_definition(), given};
}

/// A started task with its worker.
struct running_task {
  explicit running_task(const connect::settings& with) { EXPECT_TRUE(task.start(with, context)); }

  connect::test_worker worker;
  connect::sink_context context{worker.host()};
  clickhouse_sink_task task;
};

}  // namespace moldau::connectors::clickhouse
