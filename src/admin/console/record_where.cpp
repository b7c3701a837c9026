#include "admin/console/record_where.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/operations/secrets.hpp"
#include "core/base/assert.hpp"

namespace moldau::console {

record_where::record_where(std::string text, std::string time_zone, const record_decoder::settings& formats,
                           std::optional<schema::registry_client> registry)
    : text_(std::move(text)), time_zone_(std::move(time_zone)), options_{.registry = std::move(registry)} {
  // Text and hex only choose how the bytes are shown.
  const auto form = [](const std::string& format) {
    return format == "text" || format == "hex" || format == "schema" ? "auto" : format;
  };
  options_.key_type = form(formats.key_format);
  options_.value_type = form(formats.value_format);
}

result<void> record_where::begin_poll(std::span<const client::record_batch> batches, const offset_ranges& ranges) {
  if (!condition_) {
    MOLDAU_TRY_ASSIGN(auto made, sql::record_condition::make(text_, options_, time_zone_));
    condition_.emplace(std::move(made));
  }
  polled_.clear();
  outcomes_.clear();
  tested_from_ = next_ = 0;
  for (const client::record_batch& batch : batches) {
    for (const record_view& record : batch) {
      if (record.offset.value() >= ranges.at(batch.partition()).stop) break;
      if (!operations::holds_connect_secrets(record)) polled_.push_back({batch.topic(), batch.partition(), &record});
    }
  }
  return {};
}

result<void> record_where::test_group(std::size_t first) {
  tested_from_ = first;
  const auto group = std::span(polled_).subspan(first, std::min(group_records_, polled_.size() - first));
  MOLDAU_TRY_ASSIGN(outcomes_, condition_->test(group));
  const auto failed = static_cast<std::size_t>(std::ranges::count(outcomes_, false, &result<bool>::has_value));
  group_records_ = failed > group_records_min / 2 ? group_records_min : std::min(group_records_ * 4, group_records_max);
  return {};
}

bool record_where::accepts(const record_view& record) {
  result<bool> outcome;
  if (operations::holds_connect_secrets(record)) {
    outcome = fail(errc::invalid_record, std::string(operations::connect_secrets_refusal));
  } else {
    while (next_ < polled_.size() && polled_[next_].record != &record) ++next_;
    MOLDAU_ASSERT(next_ < polled_.size());
    if (state_ && next_ >= tested_from_ + outcomes_.size()) state_ = test_group(next_);
    if (!state_) return false;
    outcome = outcomes_[next_ - tested_from_];
  }
  has_worked_ = has_worked_ || outcome.has_value();
  if (!outcome && failures_++ == 0) first_failure_ = outcome.error().message;
  return outcome.value_or(false);
}

void record_where::add_warnings(std::vector<std::string>& to) {
  if (!condition_) return;
  for (const std::string& warning : condition_->take_warnings())
    to.push_back(fmt::format("In this search, {}.", warning));
  if (failures_ > 0)
    to.push_back(fmt::format("{} of the records couldn't be tested. For example, {}", failures_, first_failure_));
}

}  // namespace moldau::console
