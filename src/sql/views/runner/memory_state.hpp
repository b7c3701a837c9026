#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "sql/views/state.hpp"

namespace moldau::views {

/// The state of a query that is followed, and ends with its program.
class memory_state final : public state {
 public:
  std::optional<std::string_view> get(std::string_view key) override {
    const auto found = rows_.find(key);
    return found == rows_.end() ? std::nullopt : std::optional<std::string_view>(found->second);
  }
  void put(std::string_view key, std::string_view value) override {
    auto row = rows_.lower_bound(key);
    if (row == rows_.end() || row->first != key) {
      row = rows_.emplace_hint(row, key, "");
      size_bytes_ += node_bytes + key.size();
    }
    size_bytes_ = size_bytes_ + value.size() - row->second.size();
    row->second = value;
  }
  void erase(std::string_view key) override {
    const auto found = rows_.find(key);
    if (found == rows_.end()) return;
    size_bytes_ -= node_bytes + key.size() + found->second.size();
    rows_.erase(found);
  }
  void walk(std::string_view from, std::string_view to, const visitor& visit) override {
    for (auto row = rows_.lower_bound(from); row != rows_.end() && row->first < to; ++row) {
      if (!visit(row->first, row->second)) return;
    }
  }

  [[nodiscard]] std::size_t size_bytes() const { return size_bytes_; }

 private:
  static constexpr std::size_t node_bytes = 112;

  std::map<std::string, std::string, std::less<>> rows_;
  std::size_t size_bytes_ = 0;
};

}  // namespace moldau::views
