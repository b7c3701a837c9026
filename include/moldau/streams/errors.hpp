#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "moldau/client/producer.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

namespace moldau::streams {

/// What becomes of a record that can't be read, processed or written.
enum class on_error : std::uint8_t {
  fail,         ///< The application stops; nothing since the last commit counts.
  skip,         ///< The log names the record, and the next one follows.
  dead_letter,  ///< The same, and the source record goes to `application_options::dead_letter_topic`, with headers that
                ///< say why. A final result, or a record that has waited in a join, goes there itself.
};

/// Where it failed.
enum class failed_step : std::uint8_t { read, process, write };

/// A record that failed.
struct failed_record {
  failed_step at = failed_step::process;
  /// Of the record that was being processed.
  std::string_view topic = {};
  partition_id partition{-1};
  moldau::offset offset = no_offset;
  /// The node of the topology.
  std::string_view node = {};
  error why = {};
};

/// Decides what becomes of a record that has failed.
using error_handler = std::function<on_error(const failed_record&)>;

/// What to do with records that fail: always the same, or what a function says. The function runs on the
/// application's threads, on several at once. If it throws, the application stops.
///
///     .on_bad_record = ms::on_error::skip
///     .on_read_error = [](const ms::failed_record& r) { log(r.why.message); return ms::on_error::dead_letter; }
class error_policy {
 public:
  error_policy() = default;
  error_policy(on_error always) : always_(always) {}  // NOLINT(google-explicit-constructor)
  template <typename F>
    requires std::is_invocable_r_v<on_error, F&, const failed_record&>
  error_policy(F decide) : decide_(std::move(decide)) {}  // NOLINT(google-explicit-constructor)

  [[nodiscard]] on_error operator()(const failed_record& record) const { return decide_ ? decide_(record) : *fixed(); }
  /// The decision for every record; nothing if a function decides.
  [[nodiscard]] std::optional<on_error> fixed() const {
    return decide_ ? std::nullopt : std::optional(always_.value_or(on_error::fail));
  }
  /// False for a policy that was left at its default, which fails.
  [[nodiscard]] bool is_set() const { return always_ || decide_; }

 private:
  std::optional<on_error> always_;
  error_handler decide_;
};

}  // namespace moldau::streams
