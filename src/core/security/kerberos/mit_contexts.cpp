// The part of library.hpp that uses GSS-API: the security contexts of clients and servers.

#include <fmt/format.h>

#include <utility>

#include "core/base/assert.hpp"
#include "core/security/kerberos/library.hpp"
#include "core/security/kerberos/mit_functions.hpp"
#include "core/security/sasl/messages.hpp"

namespace moldau::security::kerberos {
namespace {

/// Object identifiers of RFC 1964: the mechanism, the name "service/host@REALM", and the name "service@host".
constexpr std::string_view krb5_mechanism_oid = "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
constexpr std::string_view principal_name_oid = "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01";
constexpr std::string_view service_name_oid = "\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04";

/// GSS-API's arguments aren't const, but it only reads these.
gss_OID_desc gss_oid_of(std::string_view encoded) {
  return {.length = static_cast<OM_uint32>(encoded.size()), .elements = const_cast<char*>(encoded.data())};
}
gss_buffer_desc gss_buffer_of(std::string_view text) {
  return {.length = text.size(), .value = const_cast<char*>(text.data())};
}

template <typename Handle>
struct gss_handle {
  explicit gss_handle(OM_uint32 (*releaser)(OM_uint32*, Handle*)) : release(releaser) {}
  gss_handle(const gss_handle&) = delete;
  gss_handle& operator=(const gss_handle&) = delete;
  ~gss_handle() {
    OM_uint32 minor = 0;
    if (value != nullptr) release(&minor, &value);
  }

  OM_uint32 (*release)(OM_uint32*, Handle*);
  Handle value = nullptr;
};

class mit_context final : public security_context {
 public:
  explicit mit_context(const mit_functions& functions) : mit_(functions), server_name_(mit_.gss_release_name) {}
  ~mit_context() override {
    if (context_ != GSS_C_NO_CONTEXT) mit_.gss_delete_sec_context(&minor_, &context_, GSS_C_NO_BUFFER);
  }

  result<std::string> initiate(const ticket& with, const std::string& service, const std::string& host) {
    const std::string action = fmt::format("can't get a ticket for the service {}/{}", service, host);
    MOLDAU_TRY(import_server_name(fmt::format("{}@{}", service, host), service_name_oid));
    gss_handle credential(mit_.gss_release_cred);
    MOLDAU_TRY(check(acquire(GSS_C_NO_NAME, GSS_C_INITIATE, {"ccache", with.cache_name.c_str()}, credential), action));
    gss_buffer_desc token{};
    const OM_uint32 major = continue_initiation(credential.value, {}, token);
    std::string out = take(token);
    MOLDAU_TRY(check(major == GSS_S_CONTINUE_NEEDED ? GSS_S_COMPLETE : major, action));
    return out;
  }

  result<void> verify_server(std::string_view reply) override {
    gss_buffer_desc token{};
    const OM_uint32 major = continue_initiation(GSS_C_NO_CREDENTIAL, reply, token);
    take(token);
    MOLDAU_TRY(check(major, "the broker hasn't proved its identity"));
    if ((flags_ & GSS_C_MUTUAL_FLAG) != 0) return {};
    return fail(errc::sasl_authentication_failed, "the broker hasn't proved its identity");
  }

  result<opened_context> accept(const settings& service, std::string_view received) {
    MOLDAU_TRY(import_server_name(service.principal, principal_name_oid));
    gss_handle credential(mit_.gss_release_cred);
    const char* const keytab = service.keytab.empty() ? nullptr : service.keytab.c_str();
    MOLDAU_TRY(
        check(acquire(server_name_.value, GSS_C_ACCEPT, {"keytab", keytab}, credential), "can't use the keytab"));
    gss_handle client(mit_.gss_release_name);
    gss_buffer_desc input = gss_buffer_of(received);
    gss_buffer_desc output{};
    const OM_uint32 major =
        mit_.gss_accept_sec_context(&minor_, &context_, credential.value, &input, GSS_C_NO_CHANNEL_BINDINGS,
                                    &client.value, nullptr, &output, &flags_, nullptr, nullptr);
    opened_context out{.context = nullptr, .token = take(output)};
    MOLDAU_TRY(check(major, "the client's ticket is refused"));
    if ((flags_ & GSS_C_ANON_FLAG) != 0) return fail(errc::sasl_authentication_failed, "the ticket is anonymous");
    MOLDAU_TRY(check(mit_.gss_display_name(&minor_, client.value, &output, nullptr), "can't read the client's name"));
    out.client_principal = take(output);
    return out;
  }

  result<std::string> wrap(std::string_view message) override {
    gss_buffer_desc input = gss_buffer_of(message);
    gss_buffer_desc output{};
    MOLDAU_TRY(check(mit_.gss_wrap(&minor_, context_, 0, GSS_C_QOP_DEFAULT, &input, nullptr, &output),
                     "can't sign a message"));
    return take(output);
  }

  result<std::string> unwrap(std::string_view token) override {
    gss_buffer_desc input = gss_buffer_of(token);
    gss_buffer_desc output{};
    const OM_uint32 major = mit_.gss_unwrap(&minor_, context_, &input, &output, nullptr, nullptr);
    std::string out = take(output);
    MOLDAU_TRY(check(major, "a signed message is damaged"));
    return out;
  }

 private:
  std::string take(gss_buffer_desc& buffer) const {
    std::string out = buffer.length == 0 ? "" : std::string(static_cast<const char*>(buffer.value), buffer.length);
    OM_uint32 minor = 0;
    mit_.gss_release_buffer(&minor, &buffer);
    return out;
  }

  /// Call it on the thread that got `major`: the library keeps the details for each thread.
  result<void> check(OM_uint32 major, std::string_view action) const {
    if (major == GSS_S_COMPLETE) return {};
    const bool has_details = GSS_ROUTINE_ERROR(major) == GSS_S_FAILURE || GSS_ROUTINE_ERROR(major) == GSS_S_NO_CRED;
    OM_uint32 minor = 0;
    OM_uint32 more = 0;
    gss_buffer_desc text{};
    mit_.gss_display_status(&minor, has_details ? minor_ : major, has_details ? GSS_C_MECH_CODE : GSS_C_GSS_CODE,
                            GSS_C_NO_OID, &more, &text);
    // The text may quote names from a ticket that anybody has made up.
    const std::string why = sasl::printable(take(text), 400);
    return fail(classify_failure(static_cast<krb5_error_code>(minor_)), fmt::format("{}: {}", action, why));
  }

  result<void> import_server_name(const std::string& name, std::string_view type) {
    gss_buffer_desc text = gss_buffer_of(name);
    gss_OID_desc oid = gss_oid_of(type);
    return check(mit_.gss_import_name(&minor_, &text, &oid, &server_name_.value), fmt::format("the name {}", name));
  }

  /// For Kerberos alone, so that no client can negotiate another mechanism. A null value in `store` is the default.
  OM_uint32 acquire(gss_name_t name, gss_cred_usage_t usage, gss_key_value_element_desc store,
                    gss_handle<gss_cred_id_t>& into) {
    gss_OID_desc mechanism = gss_oid_of(krb5_mechanism_oid);
    gss_OID_set_desc mechanisms{.count = 1, .elements = &mechanism};
    const gss_key_value_set_desc stores{.count = 1, .elements = &store};
    return mit_.gss_acquire_cred_from(&minor_, name, GSS_C_INDEFINITE, &mechanisms, usage,
                                      store.value != nullptr ? &stores : nullptr, &into.value, nullptr, nullptr);
  }

  OM_uint32 continue_initiation(gss_cred_id_t credential, std::string_view received, gss_buffer_desc& output) {
    MOLDAU_ASSERT(server_name_.value != GSS_C_NO_NAME);
    gss_OID_desc mechanism = gss_oid_of(krb5_mechanism_oid);
    gss_buffer_desc input = gss_buffer_of(received);
    return mit_.gss_init_sec_context(&minor_, credential, &context_, server_name_.value, &mechanism,
                                     GSS_C_MUTUAL_FLAG | GSS_C_SEQUENCE_FLAG | GSS_C_INTEG_FLAG, 0,
                                     GSS_C_NO_CHANNEL_BINDINGS, &input, nullptr, &output, &flags_, nullptr);
  }

  const mit_functions& mit_;
  gss_handle<gss_name_t> server_name_;
  gss_ctx_id_t context_ = GSS_C_NO_CONTEXT;
  OM_uint32 flags_ = 0;
  /// Of the last call.
  OM_uint32 minor_ = 0;
};

}  // namespace

result<opened_context> initiate(const ticket& with, const std::string& service, const std::string& host) {
  MOLDAU_TRY_ASSIGN(const mit_functions* functions, load_library());
  auto context = std::make_shared<mit_context>(*functions);
  MOLDAU_TRY_ASSIGN(std::string token, context->initiate(with, service, host));
  return opened_context{.context = std::move(context), .token = std::move(token)};
}

result<opened_context> accept(const settings& service, std::string_view token) {
  // The library takes an empty token for the start of SPNEGO.
  if (token.empty()) return fail(errc::sasl_authentication_failed, "the client's first message is empty");
  MOLDAU_TRY_ASSIGN(const mit_functions* functions, load_library());
  auto context = std::make_shared<mit_context>(*functions);
  MOLDAU_TRY_ASSIGN(opened_context out, context->accept(service, token));
  out.context = std::move(context);
  return out;
}

}  // namespace moldau::security::kerberos
