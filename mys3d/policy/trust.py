"""Trust policies: who may assume a role.        Floor: policy (pure). Called by: iam.

Law: a trust policy is read before it is stored, and speaks of the role that has it alone.
Source: IAM User Guide, "Update a role trust policy", "Grammar of the IAM JSON policy language".
"""

from mys3d.messages import Message
from mys3d.policy.language import Policy, PolicyFault, parse_policy


def parsed_trust(text: str) -> Policy:
    """Read the trust policy of a role. Raises PolicyFault."""
    policy = parse_policy(text, has_principals=True, has_resources=False)
    for statement in policy.statements:
        if statement.is_not_principals and not statement.is_deny:
            raise PolicyFault(Message("policy.not-principal", place=statement.name))
        other = next((action for action in statement.actions if not action.startswith("sts:")), None)
        if other is not None:
            raise PolicyFault(Message("policy.trust-action", place=statement.name))
    return policy
