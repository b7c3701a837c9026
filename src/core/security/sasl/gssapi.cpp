#include "core/security/sasl/gssapi.hpp"

#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "core/base/assert.hpp"
#include "core/security/kerberos/library.hpp"
#include "core/security/kerberos/ticket_source.hpp"
#include "core/security/sasl/messages.hpp"

namespace moldau::security::sasl {
namespace {

/// The bit for "no security layer", and a buffer size of 0.
constexpr std::string_view no_security_layer{"\1\0\0\0", 4};
constexpr auto ticket_check_timeout = std::chrono::seconds(10);

class gssapi_client final : public client_exchange {
 public:
  gssapi_client(std::shared_ptr<kerberos::ticket_source> tickets, std::string_view host)
      : tickets_(std::move(tickets)), host_(host) {}
  ~gssapi_client() override {
    if (state_ == state::sent_ticket) tickets_->note_rejection();
  }

  rt::task<result<std::optional<std::string>>> step(std::string received) override {
    const state before = std::exchange(state_, state::ended);
    MOLDAU_ASSERT(before != state::ended);
    if (before == state::sent_choice) co_return std::nullopt;
    auto message = co_await next_message_after(before, std::move(received));
    if (message) co_return *std::move(message);
    co_return fail(message.error().code, "GSSAPI: " + message.error().message);
  }

 private:
  enum class state : unsigned char { initial, sent_ticket, verified_server, sent_choice, ended };

  rt::task<result<std::string>> next_message_after(state before, std::string received) {
    if (before == state::initial) {
      MOLDAU_CO_TRY_ASSIGN(kerberos::opened_context opened, co_await tickets_->initiate_at(host_));
      context_ = std::move(opened.context);
      state_ = state::sent_ticket;
      co_return std::move(opened.token);
    }
    if (before == state::sent_ticket) {
      MOLDAU_CO_TRY(co_await tickets_->verify_server(context_, received));
      state_ = state::verified_server;
      co_return std::string();
    }
    MOLDAU_CO_TRY_ASSIGN(const std::string offer, context_->unwrap(received));
    if (offer.size() != no_security_layer.size() || (offer[0] & no_security_layer[0]) == 0) {
      co_return fail(errc::sasl_authentication_failed, "the broker demands a security layer, which Kafka doesn't use");
    }
    state_ = state::sent_choice;
    co_return context_->wrap(no_security_layer);
  }

  const std::shared_ptr<kerberos::ticket_source> tickets_;
  const std::string host_;
  state state_ = state::initial;
  std::shared_ptr<kerberos::security_context> context_;
};

class gssapi_login final : public login {
 public:
  gssapi_login(rt::world& home, kerberos::settings settings)
      : tickets_(std::make_shared<kerberos::ticket_source>(home, std::move(settings))) {}

  [[nodiscard]] sasl::mechanism mechanism() const override { return sasl::mechanism::gssapi; }
  [[nodiscard]] std::unique_ptr<client_exchange> start(std::string_view host) override {
    return std::make_unique<gssapi_client>(tickets_, host);
  }
  void close() override { tickets_->close(); }

 private:
  const std::shared_ptr<kerberos::ticket_source> tickets_;
};

class gssapi_server final : public server_exchange {
 public:
  gssapi_server(rt::world& home, std::shared_ptr<gssapi_service> service) : home_(home), service_(std::move(service)) {}

  rt::task<server_step> step(std::string received) override {
    const state before = std::exchange(state_, state::ended);
    MOLDAU_ASSERT(before != state::ended);
    if (before == state::sent_offer) co_return take_choice(received);
    if (before == state::sent_proof) co_return received.empty() ? make_offer() : refuse("expected an empty message");
    std::function<result<kerberos::opened_context>()> job = [service = service_, received] {
      return kerberos::accept(service->identity, received);
    };
    auto opened = co_await service_->calls.call(home_, ticket_check_timeout, nullptr, std::move(job));
    if (!opened) co_return refuse(opened.error().message);
    opened_ = *std::move(opened);
    if (opened_.token.empty()) co_return make_offer();
    state_ = state::sent_proof;
    co_return challenge{opened_.token};
  }

 private:
  enum class state : unsigned char { initial, sent_proof, sent_offer, ended };

  /// The cause may name the server's files and keys, so the client doesn't get it.
  static server_step refuse(std::string cause) {
    return refused{.sentence = "Authentication failed: the broker refused the Kerberos ticket; its log has the cause",
                   .cause = std::move(cause)};
  }

  server_step make_offer() {
    auto offer = opened_.context->wrap(no_security_layer);
    if (!offer) return refuse(offer.error().message);
    state_ = state::sent_offer;
    return challenge{*std::move(offer)};
  }

  /// An authorization id may follow the choice. Kafka ignores it, and librdkafka sends one that isn't the principal.
  server_step take_choice(std::string_view received) {
    const auto choice = opened_.context->unwrap(received);
    if (!choice) return refuse(choice.error().message);
    if (choice->size() < no_security_layer.size() || (*choice)[0] != no_security_layer[0]) {
      return refuse("the client chose a security layer that wasn't offered");
    }
    auto user = service_->user_of(opened_.client_principal);
    if (user) return accepted{.user = *std::move(user), .kerberos_principal = opened_.client_principal};
    std::string cause = fmt::format("the principal '{}' has no user name: {}", printable(opened_.client_principal),
                                    user.error().message);
    return refused{.sentence = "Authentication failed: " + cause, .cause = std::move(cause)};
  }

  rt::world& home_;
  const std::shared_ptr<gssapi_service> service_;
  state state_ = state::initial;
  kerberos::opened_context opened_;
};

}  // namespace

std::shared_ptr<login> make_gssapi_login(rt::world& home, kerberos::settings settings) {
  return std::make_shared<gssapi_login>(home, std::move(settings));
}

std::unique_ptr<server_exchange> make_gssapi_server(rt::world& home, std::shared_ptr<gssapi_service> service) {
  return std::make_unique<gssapi_server>(home, std::move(service));
}

}  // namespace moldau::security::sasl
