#include "sql/query/resampling.hpp"

#include <optional>
#include <string>
#include <vector>

namespace moldau::sql {
namespace {

constexpr std::size_t held_rows_max = 1000;
constexpr std::size_t held_bytes_max = std::size_t{1} << 20U;

std::size_t held_size(const connect::value& one) {
  std::size_t out = sizeof one + one.bytes().size();
  for (const connect::value& item : one.items()) out += held_size(item);
  for (std::size_t i = 0; i < one.map_size(); ++i) out += held_size(one.map_key(i)) + held_size(one.map_value(i));
  return out;
}

/// Holds a result back until it is complete or large.
class holding_sink final : public result_sink {
 public:
  holding_sink(const topic_catalog& topics, result_sink& to) : topics_(topics), to_(to) {}

  bool wants_text() const override { return to_.wants_text(); }
  bool takes_equal_names() const override { return to_.takes_equal_names(); }
  void note_origins(std::span<const column_origin> columns) override { to_.note_origins(columns); }

  result<void> begin(const std::vector<std::string>& names) override {
    names_ = names;
    return topics_.has_partial_sample() ? result<void>() : release();
  }

  result<void> write(std::span<const connect::value> row) override {
    if (is_released_) return to_.write(row);
    rows_.emplace_back(row.begin(), row.end());
    for (const connect::value& one : row) bytes_ += held_size(one);
    return rows_.size() < held_rows_max && bytes_ < held_bytes_max ? result<void>() : release();
  }

  result<void> finish() override {
    MOLDAU_TRY(release());
    return to_.finish();
  }

  result<void> release() {
    if (is_released_ || !names_) return {};
    is_released_ = true;
    MOLDAU_TRY(to_.begin(*names_));
    for (const std::vector<connect::value>& row : rows_) MOLDAU_TRY(to_.write(row));
    return {};
  }

  [[nodiscard]] bool is_released() const { return is_released_; }

 private:
  const topic_catalog& topics_;
  result_sink& to_;
  std::optional<std::vector<std::string>> names_;
  std::vector<std::vector<connect::value>> rows_;
  std::size_t bytes_ = 0;
  bool is_released_ = false;
};

}  // namespace

result<void> run_with_resampling(topic_catalog& topics, result_sink& sink,
                                 const std::function<result<void>(result_sink&)>& run) {
  holding_sink held(topics, sink);
  auto done = run(held);
  if (done || held.is_released()) return done;
  if (done.error().code != errc::cancelled && topics.widen_samples()) return run(sink);
  // The query's own error matters more than the sink's.
  static_cast<void>(held.release());
  return done;
}

}  // namespace moldau::sql
