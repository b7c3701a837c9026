#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/schema/limits.hpp"

namespace moldau::schema {

/// Collects the reasons of an incompatibility, or of a failed validation, each with its place.
class findings {
 public:
  /// One level of the walk, while it lives. `name` must live as long.
  class place {
   public:
    place(findings& of, std::string_view name) : of_(of), level_(of.budget) { of_.path_.push_back(name); }
    place(const place&) = delete;
    place& operator=(const place&) = delete;
    ~place() { of_.path_.pop_back(); }

   private:
    findings& of_;
    walk_budget::level level_;
  };

  explicit findings(std::size_t steps = check_steps_max) : budget(steps) {}

  void add(std::string_view reason) {
    ++count_;
    if (is_muted_ || reasons_.size() == reasons_max) return;
    std::string where;
    for (const std::string_view each : path_) {
      if (!each.empty()) where.append("/").append(each.substr(0, 100));
    }
    reasons_.push_back("at " + (where.empty() ? "/" : where) + ": " + std::string(reason.substr(0, 1000)));
  }

  /// Whether `check` finds nothing. Its findings aren't kept.
  template <typename Check>
  [[nodiscard]] bool passes(const Check& check) {
    const bool was_muted = std::exchange(is_muted_, true);
    const std::size_t before = count_;
    check();
    is_muted_ = was_muted;
    return std::exchange(count_, before) == before;
  }

  [[nodiscard]] std::vector<std::string> take() {
    if (budget.is_exhausted()) return {"the check was given up: the schema is too deep or too complex"};
    return std::move(reasons_);
  }

  walk_budget budget;

 private:
  static constexpr std::size_t reasons_max = 20;

  std::vector<std::string_view> path_;
  std::vector<std::string> reasons_;
  std::size_t count_ = 0;
  bool is_muted_ = false;
};

}  // namespace moldau::schema
