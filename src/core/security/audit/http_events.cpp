#include "core/security/audit/http_events.hpp"

#include <utility>

namespace moldau::security::audit {
namespace {

constexpr int forbidden_status = 403;

void write_http_event(const http_events& port, event_kind kind, outcome how, const http::request& request,
                      std::string_view user, const std::function<void(json_line&)>& describe) {
  const std::string principal = user.empty() ? "" : "User:" + std::string(user);
  const origin from{.principal = principal, .address = request.client_address, .listener = port.listener};
  port.to->write(*port.home, kind, how, from, [&](json_line& line) {
    // Anybody can send this header, so it never replaces the address.
    if (const auto claimed = request.header("X-Forwarded-For")) line.text("forwarded_for", claimed);
    describe(line);
  });
}

void write_request_event(const http_events& port, event_kind kind, outcome how, const http::request& request,
                         int status, const std::function<void(json_line&)>& describe) {
  write_http_event(port, kind, how, request, request.user.empty() ? "ANONYMOUS" : request.user, [&](json_line& line) {
    line.text("method", name(request.verb)).text("path", request.path).number("status", status);
    if (describe) describe(line);
  });
}

class audit_observer final : public http::observer {
 public:
  audit_observer(http_events port, std::function<bool(const http::request&)> is_change)
      : port_(port), is_change_(std::move(is_change)) {}

  void on_login(const http::request& head, const http::login_refusal* refusal) override {
    if (refusal == nullptr) return port_.login(head, head.user, {});
    port_.login(head, refusal->user, refusal->message.empty() ? "refused" : refusal->message);
  }

  void on_response(const http::request& request, const http::response& response) override {
    if (response.status == forbidden_status) {
      return write_request_event(port_, event_kind::denial, outcome::denied, request, response.status, {});
    }
    if (!is_change_ || !is_change_(request)) return;
    port_.change(request, response.status, [&](json_line& line) {
      // The name of a new resource is in the request's body, not in its path.
      for (const auto& [header, value] : response.headers) {
        if (header == "Location") line.text("location", value);
      }
    });
  }

 private:
  const http_events port_;
  const std::function<bool(const http::request&)> is_change_;
};

}  // namespace

std::shared_ptr<http::observer> http_events::observer(std::function<bool(const http::request&)> is_change) const {
  if (to == nullptr) return nullptr;
  return std::make_shared<audit_observer>(*this, std::move(is_change));
}

void http_events::login(const http::request& request, std::string_view user, std::string_view failure) const {
  if (to == nullptr) return;
  const outcome how = failure.empty() ? outcome::success : outcome::failure;
  write_http_event(*this, event_kind::login, how, request, user, [&](json_line& line) {
    if (!failure.empty()) line.text("reason", failure);
  });
}

void http_events::change(const http::request& request, int status,
                         const std::function<void(json_line&)>& describe) const {
  if (to == nullptr || status == forbidden_status) return;
  const outcome how = status < 300 ? outcome::success : status < 500 ? outcome::failure : outcome::unknown;
  write_request_event(*this, event_kind::change, how, request, status, describe);
}

}  // namespace moldau::security::audit
