"""Commands that change ACLs, SCRAM credentials, delegation tokens and client quotas.

The controller only stores them. `ottla.server.core.security` and `ottla.server.core.quotas` enforce them.
"""
