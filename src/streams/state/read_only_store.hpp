#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "moldau/streams/processor.hpp"
#include "moldau/streams/stores.hpp"
#include "streams/state/deletion_times.hpp"

namespace moldau::streams {

/// A global store as tasks see it. A put would change one instance's copy only, until its next restore.
class read_only_store final : public key_value_store, public deletion_times {
 public:
  read_only_store(key_value_store& of, std::string name) : of_(of), name_(std::move(name)) {}

  bool get(bytes_view key, stored_value& into) override { return of_.get(key, into); }
  void walk(std::optional<bytes_view> from, std::optional<bytes_view> to, const visitor& visit) override {
    of_.walk(from, to, visit);
  }
  void put(bytes_view /*key*/, std::optional<bytes_view> /*value*/, std::int64_t /*timestamp_ms*/) override {
    refuse_write();
  }
  void restore(const changelog_record& /*from*/) override { refuse_write(); }
  [[nodiscard]] std::int64_t deletion_ms(bytes_view key) const override {
    return deletions_ == nullptr ? -1 : deletions_->deletion_ms(key);
  }
  [[nodiscard]] bool has_only_first_rows() const override {
    return deletions_ != nullptr && deletions_->has_only_first_rows();
  }
  /// Null unless the table reports the rows that came too late for a join.
  [[nodiscard]] table_with_deletions* watched_table() const {
    auto* const table = dynamic_cast<table_with_deletions*>(&of_);
    return table != nullptr && table->is_watched() ? table : nullptr;
  }

 private:
  [[noreturn]] void refuse_write() const {
    throw record_refused("the global store " + name_ + " is read-only: write to its topic instead");
  }

  key_value_store& of_;
  std::string name_;
  const deletion_times* deletions_ = dynamic_cast<const deletion_times*>(&of_);
};

}  // namespace moldau::streams
