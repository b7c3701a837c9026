#include "sink.hpp"

#include <chrono>

#include "core/values/json.hpp"

namespace moldau::connectors::http {
namespace {

using connect::record;
using connect::value_kind;

/// A longer `put` could cost the task its place in the group (max.poll.interval.ms).
constexpr std::chrono::seconds put_time_max{60};

std::string position_text(const record& one) {
  return one.original_topic + "-" + std::to_string(one.original_partition) + " offset " +
         std::to_string(one.original_offset);
}

}  // namespace

connect::sink_declaration http_sink::declare(const connect::settings& given) {
  using namespace connect;  // NOLINT(google-build-using-namespace)
  const bool sends_text =
      connect::detail::equals_without_case(connect::detail::trim(given.text("request.body.format")), "string");
  const raw_values raw = sends_text ? raw_values::parsed : raw_values::stored;
  return {.rows = row_need::preferred,
          .style = value_style::json,
          .text = raw,
          .bytes = raw,
          .deletions = given.has("behavior.on.null.values") ? deletion_form::tombstone : deletion_form::marked_row};
}

result<void> http_sink_task::start(const connect::settings& with, connect::sink_context& context) {
  context_ = &context;
  MOLDAU_TRY_ASSIGN(options_, sink_options::from(with));
  api_.emplace(with, options_.url.prefix(), [&context] { return context.is_stopping(); });
  return {};
}

result<void> http_sink_task::put(std::span<const record> records) {
  auto sent = send_all(records);
  if (sent) done_.clear();
  return sent;
}

void http_sink_task::close(std::span<const connect::topic_offset> partitions) {
  for (const connect::topic_offset& one : partitions) done_.erase({one.topic, one.partition});
}

bool http_sink_task::is_done(const record& one) const {
  const auto last = done_.find({one.original_topic, one.original_partition});
  return last != done_.end() && one.original_offset <= last->second;
}

void http_sink_task::mark_done(const record& one) {
  done_[{one.original_topic, one.original_partition}] = one.original_offset;
}

result<void> http_sink_task::send_all(std::span<const record> records) {
  const auto deadline = std::chrono::steady_clock::now() + put_time_max;
  std::vector<message> batch;
  std::size_t batch_bytes = 0;
  for (const record& one : records) {
    if (is_done(one)) continue;
    if (one.value.is_null() && (options_.nulls == null_behavior::ignore || options_.nulls == null_behavior::log)) {
      if (options_.nulls == null_behavior::log)
        context_->log(connect::severity::warning, position_text(one) + " has no value");
      continue;
    }
    auto next = message_for(one);
    const bool joins = next && !batch.empty() && batch.size() < options_.batch_records && !next->is_delete() &&
                       !batch[0].is_delete() && next->url == batch[0].url && next->headers == batch[0].headers &&
                       batch_bytes + options_.separator.size() + next->body.size() <= options_.batch_bytes;
    if (joins) {
      batch_bytes += options_.separator.size() + next->body.size();
    } else {
      MOLDAU_TRY(send(std::exchange(batch, {})));
      if (std::chrono::steady_clock::now() > deadline) {
        context_->retry_after_ms(0);
        return connect::retriable("The server is slow: these records have taken a minute so far");
      }
      if (!next) {
        MOLDAU_TRY(report(one, next.error().message));
        continue;
      }
      batch_bytes = options_.prefix.size() + next->body.size() + options_.suffix.size();
    }
    batch.push_back(*std::move(next));
  }
  return send(batch);
}

result<http_sink_task::message> http_sink_task::message_for(const record& one) const {
  if (one.value.is_null() && options_.nulls == null_behavior::fail) {
    return connect::bad_data("the record has no value (behavior.on.null.values)");
  }
  message out{.from = &one};
  MOLDAU_TRY_ASSIGN(out.url, options_.url.to_url(one));
  for (const auto& [name, content] : options_.headers) {
    MOLDAU_TRY_ASSIGN(std::string text, content.to_header(one));
    out.headers.emplace_back(name, std::move(text));
  }
  if (out.is_delete()) return out;
  if (options_.writes_json || (one.value.kind() != value_kind::string && one.value.kind() != value_kind::bytes)) {
    MOLDAU_TRY(values::append_json(out.body, one.value));
    return out;
  }
  out.body = as_text(one.value.bytes());
  if (options_.separator.contains('\n') && out.body.contains(options_.separator)) {
    return connect::bad_data("the value contains batch.separator, and would arrive as several records");
  }
  return out;
}

result<void> http_sink_task::send(std::span<const message> batch) {
  if (batch.empty()) return {};
  const message& first = batch.front();
  http_request request{
      .method = first.is_delete() ? "DELETE" : options_.method, .target = first.url, .headers = first.headers};
  if (!first.is_delete()) {
    for (const message& one : batch) {
      request.body.emplace_back(&one == &first ? options_.prefix : options_.separator);
      request.body.emplace_back(one.body);
    }
    request.body.emplace_back(options_.suffix);
  }
  const auto response = api_->send(request);
  if (!response) {
    if (response.error().retriable()) context_->retry_after_ms(api_->retry_delay_ms());
    return std::unexpected(response.error());
  }
  api_->succeeded();
  const bool is_missing = response->status == 404 || response->status == 410;
  if (response->is_success() || (is_missing && first.is_delete())) {
    for (const message& one : batch) mark_done(*one.from);
    return {};
  }
  const std::string reason = server_of(first.url) + " responded with " + describe(*response);
  // A fixed URL that is missing, a redirect or a lack of rights would send every record to the dead-letter topic.
  if (!options_.refusal_statuses.contains(response->status) && !(is_missing && options_.url.depends_on_record())) {
    return connect::fatal(position_text(*first.from) + ": " + reason);
  }
  if (batch.size() == 1) return report(*first.from, reason);
  MOLDAU_TRY(send(batch.first(batch.size() / 2)));
  return send(batch.subspan(batch.size() / 2));
}

result<void> http_sink_task::report(const record& one, const std::string& reason) {
  MOLDAU_TRY(context_->report(one, {errc::invalid_record, position_text(one) + ": " + reason}));
  mark_done(one);
  return {};
}

}  // namespace moldau::connectors::http
