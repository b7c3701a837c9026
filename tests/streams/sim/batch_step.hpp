#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "moldau/streams/builder.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// Holds records with a word as their key and a number as their value, as Python's `map_batches` does.
class batch_step final : public processor {
 public:
  using numbers = stream<std::string, std::int64_t>;

  static numbers add(const numbers& from, const std::string& store, std::chrono::milliseconds wait) {
    topology& in = *from.position().in;
    in.add_store(make_key_value_store(store));
    in.parts().batch_stores.insert(store);
    return numbers(add_step(from.position(), "KSTREAM-BATCH-", "",
                            [=] { return std::make_unique<batch_step>(store, wait); }, {store}));
  }

  batch_step(std::string store, std::chrono::milliseconds wait) : store_(std::move(store)), wait_(wait) {}

  void init() override {
    rows_ = &here().store<key_value_store>(store_);
    rows_->walk({}, {}, [this](bytes_view, bytes_view value, std::int64_t) {
      held_record record;
      std::istringstream(std::string(as_text(value))) >> record.key >> record.value >> record.time_ms;
      hold(record);
      return true;
    });
    here().schedule(wait_, time_kind::wall_clock, [this](std::int64_t) { release(); });
    as_operator_context(here()).on_stop([this] { release(); });
  }

  void process(const untyped_record& in) override {
    const held_record record{*static_cast<const std::string*>(in.key), *static_cast<const std::int64_t*>(in.value),
                             in.timestamp_ms};
    const std::string row = record.key + " " + std::to_string(record.value) + " " + std::to_string(record.time_ms);
    rows_->put(as_bytes(std::to_string(held_.size())), as_bytes(row), -1);
    hold(record);
    if (held_.size() == 9) release();
  }

 private:
  struct held_record {
    std::string key;
    std::int64_t value = 0;
    std::int64_t time_ms = 0;
  };

  void hold(const held_record& record) {
    held_.push_back(record);
    as_operator_context(here()).hold_records(std::ranges::min(held_, {}, &held_record::time_ms).time_ms);
  }

  void release() {
    for (std::size_t i = 0; i < held_.size(); ++i) {
      rows_->put(as_bytes(std::to_string(i)), std::nullopt, -1);
      forward({.key = &held_[i].key, .value = &held_[i].value, .timestamp_ms = held_[i].time_ms});
    }
    held_.clear();
    as_operator_context(here()).hold_records(std::nullopt);
  }

  std::string store_;
  std::chrono::milliseconds wait_;
  key_value_store* rows_ = nullptr;
  std::vector<held_record> held_;
};

}  // namespace moldau::streams
