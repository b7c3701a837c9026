#include "core/config/tables/tables.hpp"

namespace moldau::config {
namespace {

using namespace table;

// SASL on the broker's side.
constexpr definition sasl_table[] = {
    {"sasl.client.callback.handler.class", class_name, none, any, medium, read_only, built,
     "The callback handler class of SASL clients."},
    {"sasl.enabled.mechanisms", list, "GSSAPI", any, medium, per_broker, built, "SASL mechanisms that are offered."},
    {"sasl.jaas.config", password, none, any, medium, per_broker, built, "Credentials for SASL in Java's JAAS form."},
    {"sasl.kerberos.kinit.cmd", string, "/usr/bin/kinit", any, medium, per_broker, not_built,
     "The path of the kinit command."},
    {"sasl.kerberos.min.time.before.relogin", int64, "60000", any, medium, per_broker, built,
     "The least milliseconds between two renewals of a Kerberos ticket."},
    {"sasl.kerberos.principal.to.local.rules", list, "DEFAULT", any, medium, per_broker, built,
     "Rules that turn Kerberos principals into short names, the first match counts."},
    {"sasl.kerberos.service.name", string, none, any, medium, per_broker, built,
     "The first part of the other nodes' Kerberos principals; without it, the login module's serviceName or kafka."},
    {"sasl.kerberos.ticket.renew.jitter", float64, "0.05", any, medium, per_broker, built,
     "The share of random time added to a Kerberos renewal."},
    {"sasl.kerberos.ticket.renew.window.factor", float64, "0.8", any, medium, per_broker, built,
     "The share of a Kerberos ticket's life after which it is renewed."},
    {"sasl.login.callback.handler.class", class_name, none, any, medium, read_only, built,
     "The callback handler class of SASL logins."},
    {"sasl.login.class", class_name, none, any, medium, read_only, built, "The class that logs in for SASL."},
    {"sasl.login.connect.timeout.ms", int32, none, any, low, read_only, built,
     "Milliseconds to wait for a connection to an OAuth provider."},
    {"sasl.login.read.timeout.ms", int32, none, any, low, read_only, built,
     "Milliseconds to wait for an OAuth provider's answer."},
    {"sasl.login.refresh.buffer.seconds", int16, "300", any, medium, per_broker, built,
     "Seconds that must be left until a credential expires when it is renewed."},
    {"sasl.login.refresh.min.period.seconds", int16, "60", any, medium, per_broker, built,
     "The least seconds for which a credential is used before it is renewed."},
    {"sasl.login.refresh.window.factor", float64, "0.8", any, medium, per_broker, built,
     "The share of a credential's life after which it is renewed."},
    {"sasl.login.refresh.window.jitter", float64, "0.05", any, medium, per_broker, built,
     "The share of random time added to a credential's renewal."},
    {"sasl.login.retry.backoff.max.ms", int64, "10000", any, low, read_only, built,
     "The longest pause in milliseconds before a login is tried again."},
    {"sasl.login.retry.backoff.ms", int64, "100", any, low, read_only, built,
     "The first pause in milliseconds before a login is tried again."},
    {"sasl.mechanism.controller.protocol", string, "GSSAPI", any, high, read_only, built,
     "The SASL mechanism towards controllers."},
    {"sasl.mechanism.inter.broker.protocol", string, "GSSAPI", any, medium, per_broker, built,
     "The SASL mechanism among brokers."},
    {"sasl.server.callback.handler.class", class_name, none, any, medium, read_only, built,
     "The callback handler class of SASL servers."},
    {"sasl.server.max.receive.size", int32, "524288", any, medium, read_only, built,
     "The largest SASL message accepted, in bytes."},
};

}  // namespace

std::span<const definition> sasl_rows() {
  return sasl_table;
}

}  // namespace moldau::config
