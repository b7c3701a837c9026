#include "core/security/oauth/token_source.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <chrono>
#include <exception>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "core/security/oauth/json_fields.hpp"
#include "core/security/oauth/jwt.hpp"
#include "core/security/oauth/url.hpp"
#include "core/security/sasl/messages.hpp"
#include "core/values/base64.hpp"
#include "core/values/percent_encoding.hpp"

namespace moldau::security::oauth {
namespace {

std::string form_encode(std::string_view text) {
  return values::percent_encode(text, "-._*");
}

http::outgoing_request client_credentials_request(const token_settings& settings) {
  const std::string pair = settings.url_encode_header
                               ? form_encode(settings.client_id) + ':' + form_encode(settings.client_secret)
                               : settings.client_id + ':' + settings.client_secret;
  return {.verb = http::method::post,
          .headers = {{"Authorization", "Basic " + values::to_base64(as_bytes(pair))},
                      {"Content-Type", "application/x-www-form-urlencoded"}},
          .body = "grant_type=client_credentials" +
                  (settings.scope.empty() ? "" : "&scope=" + form_encode(settings.scope))};
}

result<token> call_provider(const token_settings& settings) {
  try {
    return settings.provider();
  } catch (const std::exception& thrown) {
    return fail(errc::sasl_authentication_failed, fmt::format("it threw: {}", thrown.what()));
  } catch (...) {
    return fail(errc::sasl_authentication_failed, "it threw an exception");
  }
}

token token_of_file(std::string_view content) {
  if (content.starts_with("\xEF\xBB\xBF")) content.remove_prefix(3);
  content.remove_prefix(std::min(content.find_first_not_of(" \t\r\n"), content.size()));
  return {.value = std::string(content.substr(0, content.find_last_not_of(" \t\r\n") + 1))};
}

bool is_visible(char letter) {
  return letter > ' ' && letter <= '~';
}

}  // namespace

result<void> check_extensions(const extension_map& extensions) {
  for (const auto& [key, value] : extensions) {
    const auto is_letter = [](unsigned char letter) { return letter < 0x80 && std::isalpha(letter) != 0; };
    const auto is_text = [](char letter) { return is_visible(letter) || std::string_view(" \t\r\n").contains(letter); };
    if (key.empty() || key == "auth" || value.empty() || !std::ranges::all_of(key, is_letter) ||
        !std::ranges::all_of(value, is_text)) {
      return fail(errc::sasl_authentication_failed,
                  fmt::format("the SASL extension '{}' needs a name of letters other than 'auth', and an ASCII value",
                              sasl::printable(key)));
    }
  }
  return {};
}

result<token> parse_token_response(int status, std::string_view body, std::int64_t now_ms) {
  const auto json = nlohmann::json::parse(body, nullptr, false);
  if (status != 200 && status != 201) {
    // Only the error's code is quoted: its description may repeat the request.
    const std::string code = text_field(json, "error");
    const bool may_pass = status >= 500 || status == 408 || status == 429;
    return fail(may_pass ? errc::network_exception : errc::sasl_authentication_failed,
                fmt::format("it responded with status {}{}", status,
                            code.empty() ? "" : fmt::format(" ({})", sasl::printable(code, 60))));
  }
  token out{.value = text_field(json, "access_token")};
  if (out.value.empty()) out.value = text_field(json, "id_token");
  if (out.value.empty()) return fail(errc::sasl_authentication_failed, "its response has no access_token");
  if (const auto lifetime_ms = seconds_field_ms(json, "expires_in"); lifetime_ms && !unverified_expiry_ms(out.value)) {
    out.expires_at_ms = now_ms + *lifetime_ms;
  }
  return out;
}

token_source::token_source(rt::world& home, token_settings settings) : home_(home), settings_(std::move(settings)) {}

rt::task<result<token>> token_source::get() {
  const auto self = shared_from_this();
  const auto is_valid = [this] { return current_ && current_->expires_at_ms > home_.wall_ms(); };
  if (!is_closed_ && !is_fetching_ && (home_.now() >= next_fetch_ || (!failure_ && !is_valid()))) {
    is_fetching_ = true;
    rt::spawn(refresh(self));
  }
  // Once the provider has failed, logins that have a valid token don't wait for its next timeout.
  const bool waits = is_fetching_ && !is_closed_ && !(failure_ && is_valid());
  if (waits) co_await fetched_.wait();
  if (is_closed_) co_return fail(errc::closed, "the client is closing");
  if (failure_ && !is_valid()) co_return std::unexpected(*failure_);
  co_return *current_;
}

void token_source::discard(std::string_view value) {
  // The value stays for logins that the same fetch has woken.
  if (current_ && current_->value == value) current_->expires_at_ms = 0;
}

void token_source::close() {
  is_closed_ = true;
  fetched_.notify_all();
}

rt::task<void> token_source::refresh(std::shared_ptr<token_source> self) {
  auto fresh = co_await self->obtain();
  self->is_fetching_ = false;
  if (self->is_closed_) co_return;
  const token_settings& settings = self->settings_;
  if (const auto taken = self->accept(std::move(fresh)); taken) {
    self->failure_.reset();
    self->backoff_ms_ = 0;
  } else {
    const auto from = parse_url(settings.endpoint_url);
    self->failure_ = taken.error();
    self->failure_->message = fmt::format("OAUTHBEARER: no token from {}: {}",
                                          from ? from->shown : "the token function", taken.error().message);
    self->backoff_ms_ =
        std::min(std::max(2 * self->backoff_ms_, settings.retry_backoff_ms), settings.retry_backoff_max_ms);
    self->next_fetch_ = self->home_.now() + std::chrono::milliseconds(self->backoff_ms_);
    self->home_.log().named("oauth").warn("{}", self->failure_->message);
  }
  self->fetched_.notify_all();
}

rt::task<result<token>> token_source::obtain() {
  if (settings_.provider) {
    const auto call = [this] { return call_provider(settings_); };
    co_return co_await home_.offload(call);
  }
  MOLDAU_CO_TRY_ASSIGN(const url from, parse_url(settings_.endpoint_url));
  http::outgoing_request request = client_credentials_request(settings_);
  const auto response = co_await fetch(home_, from, std::move(request), settings_.http);
  if (!response) {
    const bool may_pass = response.error().retriable() || response.error().code == errc::timed_out;
    co_return fail(may_pass ? response.error().code : errc::sasl_authentication_failed, response.error().message);
  }
  if (from.scheme == url_scheme::file) co_return token_of_file(response->body);
  co_return parse_token_response(response->status, response->body, home_.wall_ms());
}

result<void> token_source::accept(result<token> fresh) {
  if (!fresh) return std::unexpected(std::move(fresh).error());
  if (fresh->value.empty() || !std::ranges::all_of(fresh->value, is_visible)) {
    return fail(errc::sasl_authentication_failed, "the token is empty, or holds a space or a control character");
  }
  fresh->extensions.insert(settings_.extensions.begin(), settings_.extensions.end());
  MOLDAU_TRY(check_extensions(fresh->extensions));
  if (fresh->expires_at_ms == 0) fresh->expires_at_ms = unverified_expiry_ms(fresh->value).value_or(0);
  // A token that has expired by this machine's clock is still sent: the server's clock decides.
  const std::int64_t lifetime_ms = std::max(fresh->expires_at_ms, home_.wall_ms()) - home_.wall_ms();
  next_fetch_ = home_.now() + std::chrono::milliseconds(refresh_delay_ms(lifetime_ms));
  current_ = *std::move(fresh);
  return {};
}

std::int64_t token_source::refresh_delay_ms(std::int64_t lifetime_ms) {
  constexpr std::int64_t year_ms = 365LL * 86'400'000;
  lifetime_ms = std::min(lifetime_ms, year_ms);
  const double jitter = settings_.refresh_window_jitter * static_cast<double>(home_.random() % 1000) / 1000;
  const auto delay_ms = static_cast<std::int64_t>(static_cast<double>(lifetime_ms) *
                                                  std::min(settings_.refresh_window_factor + jitter, 1.0));
  const std::int64_t earliest_ms = settings_.refresh_min_period_seconds * 1000;
  const std::int64_t latest_ms = lifetime_ms - settings_.refresh_buffer_seconds * 1000;
  return earliest_ms > latest_ms ? delay_ms : std::clamp(delay_ms, earliest_ms, latest_ms);
}

}  // namespace moldau::security::oauth
