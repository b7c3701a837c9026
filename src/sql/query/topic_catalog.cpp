#include "sql/query/topic_catalog.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "client/admin/committed_ends.hpp"
#include "core/base/nearest.hpp"
#include "core/base/topic_name.hpp"
#include "sql/query/expired_rows.hpp"
#include "sql/query/topic_table.hpp"
#include "sql/query/view_table.hpp"

namespace moldau::sql {

void topic_catalog::begin_statement(statement_options statement) {
  statement_ = std::move(statement);
  context_ = std::make_shared<read_context>(options_, statement_.stop);
  topics_.clear();
  has_read_pipe_ = false;
}

bool topic_catalog::has_partial_sample() const {
  return std::ranges::any_of(topics_, [](const auto& topic) {
    return std::ranges::any_of(topic.second.layouts,
                               [](const auto& one) { return one.second && one.second->unsampled_bytes > 0; });
  });
}

bool topic_catalog::widen_samples() {
  // A mistyped name must not cost a long wait.
  constexpr std::uint64_t searched_bytes_max = std::uint64_t{256} << 20U;
  if (has_read_pipe_ || !has_partial_sample()) return false;
  std::vector<offset_range> ranges = context_->scanned_ranges();
  if (!ranges.empty() && (!context_->has_misfit() || options_.skips_bad_records)) return false;
  if (ranges.empty()) {
    // The query has failed before it read anything, so it may name a rare field.
    for (const auto& [name, topic] : topics_) {
      const auto may_lack_field = [](const auto& one) {
        return one.second && one.second->has_inferred_fields && one.second->unsampled_bytes > 0 &&
               one.second->unsampled_bytes <= searched_bytes_max;
      };
      if (std::ranges::any_of(topic.layouts, may_lack_field))
        ranges.insert(ranges.end(), topic.ranges.begin(), topic.ranges.end());
    }
    if (ranges.empty()) return false;
  }
  context_->restart(std::move(ranges));
  for (auto& [name, topic] : topics_) topic.layouts.clear();
  return true;
}

result<void> topic_catalog::finish_statement() {
  context_->report_skipped_records();
  for (const auto& [name, topic] : topics_) {
    const auto now = describe(name);
    if (now ? now->id != topic.id : now.error().code == errc::unknown_topic_or_partition) {
      return fail(errc::inconsistent_topic_id,
                  fmt::format("the result is invalid: '{}' was deleted during the query", name));
    }
    MOLDAU_TRY(now);
  }
  return {};
}

bool topic_catalog::is_read_as(const std::string& topic, const std::string& table) const {
  return topics_.contains(topic) &&
         (table == topic || (!topics_.contains(table) && fold_case(table) == fold_case(topic)));
}

std::size_t topic_catalog::count_read_partitions(const std::string& topic) const {
  return topics_.contains(topic) ? topics_.at(topic).ranges.size() : 0;
}

/// Queries of files need no broker.
result<client::admin*> topic_catalog::connect_admin() {
  if (!admin_) {
    MOLDAU_TRY_ASSIGN(admin_, client::admin::make(options_.consumer.client));
  }
  return &*admin_;
}

result<std::vector<std::string>> topic_catalog::list_tables() {
  MOLDAU_TRY_ASSIGN(client::admin* const admin, connect_admin());
  MOLDAU_TRY_ASSIGN(const auto topics, context_->wait(admin->list_topics()));
  std::vector<std::string> names;
  for (const client::listed_topic& topic : topics) {
    if (!topic.is_internal) names.push_back(topic.name);
  }
  return names;
}

bool topic_catalog::is_table_name(const std::string& name) const {
  std::error_code failed;
  return !base::topic_name_mistake(name) && !(name.contains('.') && (std::filesystem::is_regular_file(name, failed) ||
                                                                     std::filesystem::is_fifo(name, failed)));
}

result<client::described_topic> topic_catalog::describe(const std::string& name) {
  MOLDAU_TRY_ASSIGN(client::admin* const admin, connect_admin());
  MOLDAU_TRY_ASSIGN(const auto described, context_->wait(admin->describe_topics({name})));
  const auto& topic = described.at(name);
  if (topic) return topic;
  return fail(topic.error().code,
              fmt::format("the topic '{}' can't be read: {}", name,
                          topic.error().message.empty() ? moldau::name(topic.error().code) : topic.error().message));
}

result<bool> topic_catalog::lacks_topic(const std::string& name) {
  MOLDAU_TRY_ASSIGN(client::admin* const admin, connect_admin());
  MOLDAU_TRY_ASSIGN(const auto described, context_->wait(admin->describe_topics({name})));
  return !described.at(name) && described.at(name).error().code == errc::unknown_topic_or_partition;
}

/// As in SQL, the case of a name doesn't matter, unless it tells two topics apart.
result<client::described_topic> topic_catalog::find_topic(const std::string& name) {
  auto exact = describe(name);
  if (exact || exact.error().code != errc::unknown_topic_or_partition) return exact;
  MOLDAU_TRY_ASSIGN(const auto names, list_tables());
  if (std::ranges::count(names, fold_case(name), fold_case) == 1)
    return describe(*std::ranges::find(names, fold_case(name), fold_case));
  const std::vector<std::string_view> candidates(names.begin(), names.end());
  const std::string_view meant = base::nearest(name, candidates);
  return fail(errc::unknown_topic_or_partition,
              fmt::format("there is no topic {}'{}'{}", name.contains('.') ? "or file " : "", name,
                          meant.empty() ? "" : fmt::format("; did you mean {}?", quote_name(meant))));
}

result<topic_catalog::open_topic*> topic_catalog::fix_offsets(const std::string& name) {
  MOLDAU_TRY_ASSIGN(const client::described_topic described, find_topic(name));
  if (const auto known = topics_.find(described.name); known != topics_.end()) return &known->second;
  std::vector<topic_partition> partitions;
  for (std::int32_t i = 0; i < std::ssize(described.partitions); ++i)
    partitions.push_back({described.name, partition_id(i)});
  if (partitions.empty())
    return fail(errc::leader_not_available, fmt::format("the topic '{}' has no partitions yet", name));
  const auto list_stable_ends = [&](client::consumer& one) { return one.end_offsets(partitions); };
  MOLDAU_TRY_ASSIGN(const auto ends, statement_.only_samples
                                         ? context_->ask(list_stable_ends)
                                         : context_->wait(client::committed_ends(*admin_, partitions)));
  MOLDAU_TRY_ASSIGN(const auto begins,
                    context_->ask([&](client::consumer& one) { return one.beginning_offsets(partitions); }));
  open_topic topic{.id = described.id};
  for (const topic_partition& partition : partitions)
    topic.ranges.push_back({partition, begins.at(partition), ends.at(partition)});
  return &(topics_[described.name] = std::move(topic));
}

result<std::shared_ptr<const table>> topic_catalog::open(const table_request& request) {
  if (request.tail_records < 0)
    return fail(errc::invalid_request, "tail() needs a number of records that isn't negative");
  MOLDAU_TRY_ASSIGN(const auto key_form,
                    records::parse_form(request.key_type.empty() ? options_.key_type : request.key_type));
  MOLDAU_TRY_ASSIGN(const auto value_form,
                    records::parse_form(request.value_type.empty() ? options_.value_type : request.value_type));
  MOLDAU_TRY_ASSIGN(open_topic* const topic, fix_offsets(request.name));
  std::shared_ptr<const topic_layout>& layout = topic->layouts[{key_form, value_form}];
  if (!layout) {
    MOLDAU_TRY_ASSIGN(topic_layout inferred, infer_layout(*context_, topic->ranges, key_form, value_form));
    for (const column& one : inferred.columns) seen_columns_.insert(one.name);
    if (!inferred.view_header.empty() || (request.is_plain_name && inferred.fields().empty()))
      warn_of_stale_view(*context_, *admin_, topic->ranges.front().partition.topic);
    layout = std::make_shared<topic_layout>(std::move(inferred));
  }
  std::shared_ptr<const topic_layout> shown = layout;
  if (!request.columns.empty()) {
    MOLDAU_TRY_ASSIGN(topic_layout declared, declare_fields(*layout, request.columns));
    for (const column& one : declared.columns) seen_columns_.insert(one.name);
    shown = std::make_shared<topic_layout>(std::move(declared));
  }
  if (statement_.has_record_column) {
    topic_layout extended = *shown;
    add_record_column(extended);
    shown = std::make_shared<topic_layout>(std::move(extended));
  }
  topic_table::definition opened{.context = context_,
                                 .layout = shown,
                                 .ranges = topic->ranges,
                                 .request = request,
                                 .needs_all_fields = statement_.needs_all_fields};
  if (request.is_plain_name) {
    MOLDAU_TRY_ASSIGN(opened, resolve_view(std::move(opened), *admin_, statement_.has_record_column));
    MOLDAU_TRY_ASSIGN(opened, resolve_captured_table(std::move(opened), statement_.has_record_column));
  }
  if (opened.request.view == table_view::latest && (!request.is_plain_name || opened.layout->view_header.empty()))
    warn_of_expired_rows(*context_, *admin_, *layout, topic->ranges);
  return std::make_shared<topic_table>(std::move(opened));
}

}  // namespace moldau::sql
