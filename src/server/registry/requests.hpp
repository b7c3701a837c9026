#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/registry/api.hpp"
#include "server/registry/contracts.hpp"

/// Declares `decl` from the value of an `api_result`, or returns its error.
#define MOLDAU_API_ASSIGN(decl, expr) MOLDAU_API_ASSIGN_IMPL(MOLDAU_CONCAT(moldau_api_, __LINE__), decl, expr)
#define MOLDAU_API_ASSIGN_IMPL(tmp, decl, expr)             \
  auto tmp = (expr);                                        \
  if (!tmp) return std::unexpected(std::move(tmp).error()); \
  decl = *std::move(tmp)
#define MOLDAU_API_TRY(expr)                                                                          \
  do {                                                                                                \
    if (auto moldau_api = (expr); !moldau_api) return std::unexpected(std::move(moldau_api).error()); \
  } while (false)

/// The parts of requests, and the rules, that several handlers share.
namespace moldau::registry {

[[nodiscard]] api_reply json_reply(const connect::value& body, std::vector<log_record> records = {});

/// Clients write "true" and "True".
[[nodiscard]] bool query_flag(const http::request& request, std::string_view name);
/// Whether it comes from Go's standard client, which Go's serializers and deserializers use.
[[nodiscard]] bool is_from_go(const http::request& request);
[[nodiscard]] api_result<connect::value> body_object(const http::request& request);
/// Returns the name without the default context.
[[nodiscard]] api_result<std::string> read_subject(std::string_view name);
/// The subject in the path, or the one that it is an alias of.
[[nodiscard]] api_result<std::string> subject_of(const store& state, const http::request& request);
/// The subject in the path, if there is one. An alias has settings of its own, so it isn't resolved.
[[nodiscard]] api_result<scope> scope_of(const http::request& request);
/// The version in the path; -1 for the latest.
[[nodiscard]] api_result<std::int32_t> version_number_of(const http::request& request);
/// The version that the path names.
[[nodiscard]] api_result<const stored_version*> version_of(const store& state, const http::request& request,
                                                           bool with_deleted);
[[nodiscard]] std::unexpected<api_error> subject_not_found(std::string_view subject);
[[nodiscard]] std::unexpected<api_error> contexts_unsupported();

/// The subject's setting, or else the registry's, or else the default.
[[nodiscard]] connect::value effective_setting(const store& state, const scope& of, std::string_view name);
[[nodiscard]] std::string effective_compatibility(const store& state, const scope& of);
[[nodiscard]] std::string effective_mode(const store& state, const scope& of);
[[nodiscard]] api_result<void> check_writable(const store& state, const scope& of);

/// The contract with the subject's configured defaults below it and its overrides above.
[[nodiscard]] contract with_configured(const store& state, const std::string& subject, const contract& own);

}  // namespace moldau::registry
