#include "mongodb/client/connection.hpp"

#include <mongoc/mongoc.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/assert.hpp"
#include "common/sql/client_library.hpp"
#include "mongodb/client/pem_file.hpp"

namespace moldau::connectors::mongodb {
namespace {

struct mongoc_functions {
  mongoc_functions() {
    if (!library.check()) return;
    init();
    // Errors come back as results, and libmongoc's own lines would bypass the worker's log.
    log_set_handler([](mongoc_log_level_t, const char*, const char*, void*) {}, nullptr);
    // libmongoc publishes counters in shared memory, which each killed worker would leave behind.
    shm_unlink(("/mongoc-" + std::to_string(getpid())).c_str());
  }

  sql::client_library library{"libmongoc-1.0.so.0", "libmongoc-1.0-0"};
#define MOLDAU_MONGOC(name) decltype(&mongoc_##name) name = library.find("mongoc_" #name)
  MOLDAU_MONGOC(init);
  MOLDAU_MONGOC(log_set_handler);
  MOLDAU_MONGOC(uri_new_with_error);
  MOLDAU_MONGOC(uri_destroy);
  MOLDAU_MONGOC(uri_get_option_as_bool);
  MOLDAU_MONGOC(uri_set_option_as_utf8);
  MOLDAU_MONGOC(uri_get_write_concern);
  MOLDAU_MONGOC(write_concern_is_acknowledged);
  MOLDAU_MONGOC(client_new_from_uri_with_error);
  MOLDAU_MONGOC(client_destroy);
  MOLDAU_MONGOC(client_set_error_api);
  MOLDAU_MONGOC(client_set_server_api);
  MOLDAU_MONGOC(client_get_read_prefs);
  MOLDAU_MONGOC(client_select_server);
  MOLDAU_MONGOC(client_start_session);
  MOLDAU_MONGOC(client_session_append);
  MOLDAU_MONGOC(client_session_destroy);
  MOLDAU_MONGOC(client_command_with_opts);
  MOLDAU_MONGOC(client_write_command_with_opts);
  MOLDAU_MONGOC(session_opts_new);
  MOLDAU_MONGOC(session_opts_set_causal_consistency);
  MOLDAU_MONGOC(session_opts_destroy);
  MOLDAU_MONGOC(server_api_new);
  MOLDAU_MONGOC(server_api_strict);
  MOLDAU_MONGOC(server_api_deprecation_errors);
  MOLDAU_MONGOC(server_api_destroy);
  MOLDAU_MONGOC(server_description_id);
  MOLDAU_MONGOC(server_description_type);
  MOLDAU_MONGOC(server_description_destroy);
#undef MOLDAU_MONGOC
};

const mongoc_functions& mongoc() {
  static const mongoc_functions loaded;
  return loaded;
}

template <typename T>
using mongoc_handle = std::unique_ptr<T, void (*)(T*)>;

struct libbson_document {
  libbson_document() { bson_init(&raw); }
  libbson_document(const libbson_document&) = delete;
  libbson_document& operator=(const libbson_document&) = delete;
  ~libbson_document() { bson_destroy(&raw); }

  bson_t raw;
};

std::unexpected<error> classify_failure(const bson_error_t& failure, const bson_view& reply = {}) {
  constexpr std::uint32_t change_stream_fatal = 280;
  constexpr std::uint32_t change_stream_history_lost = 286;
  std::string message = std::string("MongoDB: ") + failure.message;
  // This is libmongoc's default, not the user's option.
  constexpr std::string_view try_once = " (`serverSelectionTryOnce` set)";
  if (const std::size_t at = message.find(try_once); at != std::string::npos) message.erase(at, try_once.size());
  bool is_transient = false;
  if (failure.domain == MONGOC_ERROR_SERVER || failure.domain == MONGOC_ERROR_WRITE_CONCERN) {
    message += " (code " + std::to_string(failure.code) + ")";
    if (failure.code == change_stream_history_lost) return fail(history_lost, std::move(message));
    if (failure.code == change_stream_fatal && message.contains("resume token was not found")) {
      return fail(token_not_found, std::move(message));
    }
    is_transient = is_transient_code(failure.code);
    for (const bson_view& label : reply["errorLabels"]) {
      is_transient |= label.text() == "ResumableChangeStreamError" || label.text() == "RetryableWriteError";
    }
  } else if (failure.domain == MONGOC_ERROR_CLIENT && failure.code == MONGOC_ERROR_CLIENT_AUTHENTICATE) {
    // libmongoc reports a connection that breaks during the login with this code too.
    is_transient = message.contains("socket error") || message.contains("Failed to") || message.contains("shutdown");
  } else {
    is_transient = failure.domain == MONGOC_ERROR_STREAM || failure.domain == MONGOC_ERROR_SERVER_SELECTION ||
                   (failure.domain == MONGOC_ERROR_PROTOCOL && failure.code != MONGOC_ERROR_PROTOCOL_BAD_WIRE_VERSION);
  }
  return is_transient ? connect::retriable(std::move(message)) : fatal(std::move(message));
}

}  // namespace

bool is_transient_code(std::int64_t code) {
  // Networks, elections, shutdowns, lost cursors, lagging replicas, moved chunks, conflicts and rate limits.
  static constexpr std::int64_t codes[] = {6,   7,    24,    43,    46,    50,    63,    64,    89,    91,   94,  112,
                                           133, 134,  136,   150,   175,   189,   202,   211,   234,   237,  262, 358,
                                           462, 9001, 10107, 11600, 11601, 11602, 13388, 13435, 13436, 16500};
  return std::ranges::find(codes, code) != std::end(codes);
}

/// Destroyed from the last to the first.
struct connection::handles {
  pem_file trusted;
  pem_file identity;
  mongoc_handle<mongoc_client_t> client{nullptr, mongoc().client_destroy};
  mongoc_handle<mongoc_client_session_t> session{nullptr, mongoc().client_session_destroy};
};

connection::connection() : handles_(std::make_unique<handles>()) {}
connection::~connection() = default;

result<std::unique_ptr<connection>> connection::open(const connection_options& options) {
  MOLDAU_TRY(mongoc().library.check());
  std::unique_ptr<connection> out(new connection());
  MOLDAU_TRY(out->create_client(options));
  MOLDAU_TRY(out->start_session());
  return out;
}

result<void> connection::create_client(const connection_options& options) {
  bson_error_t failure{};
  const mongoc_handle<mongoc_uri_t> uri(mongoc().uri_new_with_error(options.uri.c_str(), &failure),
                                        mongoc().uri_destroy);
  if (!uri) {
    // libmongoc may quote a part of a password that isn't escaped.
    const bool may_have_secret = options.uri.contains('@') || options.uri.contains("assword");
    return fatal(std::string("The connection string is invalid: ") +
                 (may_have_secret ? "check its options, and percent-encode the user and password" : failure.message));
  }
  if (!mongoc().write_concern_is_acknowledged(mongoc().uri_get_write_concern(uri.get()))) {
    return fatal("The connection string has w=0, with which a failed write goes unnoticed");
  }
  if (!options.trust_store.path.empty()) {
    MOLDAU_TRY(handles_->trusted.convert(options.trust_store, false));
    mongoc().uri_set_option_as_utf8(uri.get(), MONGOC_URI_TLSCAFILE, handles_->trusted.path().c_str());
  }
  if (!options.key_store.path.empty()) {
    MOLDAU_TRY(handles_->identity.convert(options.key_store, true));
    mongoc().uri_set_option_as_utf8(uri.get(), MONGOC_URI_TLSCERTIFICATEKEYFILE, handles_->identity.path().c_str());
  }
  has_retryable_writes_ = mongoc().uri_get_option_as_bool(uri.get(), MONGOC_URI_RETRYWRITES, true);
  handles_->client.reset(mongoc().client_new_from_uri_with_error(uri.get(), &failure));
  if (!handles_->client) return classify_failure(failure);
  mongoc().client_set_error_api(handles_->client.get(), MONGOC_ERROR_API_VERSION_2);
  if (!options.has_server_api) return {};
  const mongoc_handle<mongoc_server_api_t> api(mongoc().server_api_new(MONGOC_SERVER_API_V1),
                                               mongoc().server_api_destroy);
  mongoc().server_api_strict(api.get(), options.is_api_strict);
  mongoc().server_api_deprecation_errors(api.get(), options.has_deprecation_errors);
  if (!mongoc().client_set_server_api(handles_->client.get(), api.get(), &failure)) return classify_failure(failure);
  return {};
}

result<void> connection::start_session() {
  MOLDAU_TRY(select_server());
  const mongoc_handle<mongoc_session_opt_t> options(mongoc().session_opts_new(), mongoc().session_opts_destroy);
  mongoc().session_opts_set_causal_consistency(options.get(), false);
  bson_error_t failure{};
  handles_->session.reset(mongoc().client_start_session(handles_->client.get(), options.get(), &failure));
  // A member of a replica set offers no sessions while it starts.
  if (!handles_->session) return connect::retriable(classify_failure(failure).error().message);
  return {};
}

result<std::uint32_t> connection::select_server() {
  mongoc_client_t* const client = handles_->client.get();
  bson_error_t failure{};
  const mongoc_handle<mongoc_server_description_t> server(
      mongoc().client_select_server(client, false, mongoc().client_get_read_prefs(client), &failure),
      mongoc().server_description_destroy);
  if (!server) return classify_failure(failure);
  if (std::string_view(mongoc().server_description_type(server.get())) == "Standalone") has_retryable_writes_ = false;
  return mongoc().server_description_id(server.get());
}

result<std::string> connection::run(const std::string& database, std::string_view command, std::uint32_t server) {
  return send(database, command, server, false);
}

result<std::string> connection::write(const std::string& database, std::string_view command) {
  return send(database, command, 0, true);
}

result<std::string> connection::send(const std::string& database, std::string_view command, std::uint32_t server,
                                     bool is_write) {
  mongoc_client_t* const client = handles_->client.get();
  bson_t request;
  const bool is_framed =
      bson_init_static(&request, reinterpret_cast<const std::uint8_t*>(command.data()), command.size());
  MOLDAU_CONNECTOR_ASSERT(is_framed);
  bson_error_t failure{};
  libbson_document options;
  if (!mongoc().client_session_append(handles_->session.get(), &options.raw, &failure)) {
    return classify_failure(failure);
  }
  if (server != 0) bson_append_int32(&options.raw, "serverId", -1, static_cast<std::int32_t>(server));

  libbson_document response;
  const mongoc_read_prefs_t* const preference = server != 0 ? mongoc().client_get_read_prefs(client) : nullptr;
  const bool is_ok = is_write ? mongoc().client_write_command_with_opts(client, database.c_str(), &request,
                                                                        &options.raw, &response.raw, &failure)
                              : mongoc().client_command_with_opts(client, database.c_str(), &request, preference,
                                                                  &options.raw, &response.raw, &failure);
  std::string reply(reinterpret_cast<const char*>(bson_get_data(&response.raw)), response.raw.len);
  if (!is_valid_bson(reply)) return fatal("MongoDB sent a reply that isn't valid BSON, or is nested too deeply");
  if (!is_ok) return classify_failure(failure, bson_view::of(reply));
  return reply;
}

}  // namespace moldau::connectors::mongodb
