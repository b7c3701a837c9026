#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "object_cursor.hpp"
#include "object_listing.hpp"
#include "source_config.hpp"
#include "task_setup.hpp"

namespace moldau::connectors::s3 {

template <typename Keys>
class source_connector final : public connect::connector {
 public:
  [[nodiscard]] static connect::config_definition definition() { return Keys::definition(); }
  [[nodiscard]] static mistakes check(const connect::settings& with) { return check_options<Keys>(with); }
  [[nodiscard]] static bool supports_exactly_once(const connect::settings&) { return true; }

  result<void> start(const connect::settings& with, connect::connector_context& context) override {
    for (const std::string& line : Keys::warnings(with)) context.log(connect::severity::warning, line);
    return connector::start(with, context);
  }
  result<std::vector<connect::properties>> task_configs(std::int32_t most) override {
    std::vector<connect::properties> out(static_cast<std::size_t>(most), given_);
    for (std::size_t i = 0; i < out.size(); ++i) {
      out[i][task_index_key] = std::to_string(i);
      out[i][task_count_key] = std::to_string(most);
    }
    return out;
  }
};

/// Lists the whole prefix again and again, one page at a time, and reads its share of the objects that aren't done. So
/// a new object is found whatever its name. A restore first completes the listing, to read each partition's objects in
/// the order of their offsets.
class source_task_base : public connect::source_task {
 public:
  result<void> start_with(source_options options, connect::source_context& context,
                          const task_environment& environment);
  result<std::vector<connect::record>> poll() override;

 private:
  struct destination {
    std::string topic;
    std::optional<std::int32_t> partition = {};
  };
  struct open_object {
    object_cursor cursor;
    destination target;
    connect::value source_partition;
  };

  /// Returns with records of one object, or at the end of a page.
  result<void> fill(std::vector<connect::record>& out);
  result<void> list_page();
  /// Moves the page's unread objects to `unread_`, and after the last page all of them back.
  result<void> sort_by_offset();
  [[nodiscard]] object_progress progress_of(const std::string& key) const;
  /// Returns nothing for an object that this task doesn't read.
  result<std::optional<destination>> destination_of(const std::string& key);
  result<void> open(const listed_object& object);
  result<void> read(const listed_object& object, std::vector<connect::record>& out);
  void finish_listing();
  [[nodiscard]] connect::value source_partition_of(const std::string& key) const;

  source_options options_;
  connect::source_context* context_ = nullptr;
  std::function<std::int64_t()> now_ms_;
  std::unique_ptr<object_store> store_;
  object_listing listing_;
  object_page page_;
  /// By topic, partition, generation, offset and key.
  std::map<std::tuple<std::string, std::int32_t, std::int64_t, std::int64_t, std::string>, listed_object> unread_;
  /// The object of `page_` that is being read, or is next.
  std::size_t page_index_ = 0;
  std::int64_t next_listing_ms_ = 0;
  std::optional<open_object> open_;
  /// Progress that was handed to the worker, until the worker has stored it.
  std::map<std::string, object_progress> unstored_;
  /// Archived objects that were skipped, so that each gets one warning.
  std::set<std::string> archived_keys_;
  bool has_warned_of_foreign_objects_ = false;
  bool has_warned_of_tombstones_ = false;
};

template <typename Keys>
class source_task final : public source_task_base {
 public:
  result<void> start(const connect::settings& with, connect::source_context& context) override {
    MOLDAU_TRY_ASSIGN(source_options options, read_options<Keys>(with));
    return start_with(std::move(options), context, {});
  }
};

}  // namespace moldau::connectors::s3
