#include "admin/console/record_where.hpp"

#include <fmt/format.h>

#include <utility>

#include "admin/operations/secrets.hpp"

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

result<void> record_where::evaluate(std::span<const client::record_batch> batches, const offset_ranges& ranges) {
  if (!condition_) {
    MOLDAU_TRY_ASSIGN(auto made, sql::record_condition::make(text_, options_, time_zone_));
    condition_.emplace(std::move(made));
  }
  outcomes_.clear();
  std::vector<sql::fetched_record> fetched;
  for (const client::record_batch& batch : batches) {
    for (const record_view& record : batch) {
      if (record.offset.value() >= ranges.at(batch.partition()).stop) break;
      if (operations::holds_connect_secrets(record)) {
        outcomes_.emplace(&record, fail(errc::invalid_record, std::string(operations::connect_secrets_refusal)));
      } else {
        fetched.push_back({batch.topic(), batch.partition(), &record});
      }
    }
  }
  MOLDAU_TRY_ASSIGN(auto tested, condition_->test(fetched));
  for (std::size_t i = 0; i < tested.size(); ++i) {
    if (tested[i].value_or(true)) outcomes_.emplace(fetched[i].record, std::move(tested[i]));
  }
  return {};
}

bool record_where::accepts(const record_view& record) {
  const auto found = outcomes_.find(&record);
  if (found == outcomes_.end()) return false;
  if (!found->second && failures_++ == 0) first_failure_ = found->second.error().message;
  return found->second.has_value();
}

void record_where::add_warnings(std::vector<std::string>& to) {
  if (!condition_) return;
  for (const std::string& warning : condition_->take_warnings())
    to.push_back(fmt::format("In this search, {}.", warning));
  if (failures_ > 0)
    to.push_back(fmt::format("{} of the records couldn't be tested. For example, {}", failures_, first_failure_));
}

}  // namespace moldau::console
