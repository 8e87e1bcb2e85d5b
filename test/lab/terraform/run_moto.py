"""Runs moto_server with corrections where Moto 5.1 differs from AWS's documentation. docs/dev/tests.md lists them."""

import json
import sys
from urllib.parse import parse_qs

import moto.kms.models
import moto.route53.models
import xmltodict
from moto import server
from moto.autoscaling.exceptions import ValidationError
from moto.autoscaling.models import AutoScalingBackend, FakeAutoScalingGroup, LifecycleHook
from moto.autoscaling.responses import AutoScalingResponse
from moto.core.authorization import ActionAuthenticatorMixin
from moto.core.responses import ActionResult, EmptyResult
from moto.ec2.models.elastic_block_store import EBSBackend
from moto.ec2.models.instance_types import INSTANCE_TYPE_OFFERINGS
from moto.ec2.models.instances import MetadataOptions
from moto.ec2.models.launch_templates import LaunchTemplate, LaunchTemplateBackend
from moto.ec2.models.security_groups import SecurityGroupRule
from moto.ec2.models.vpcs import VPCBackend
from moto.ec2.responses.amis import AmisResponse
from moto.ec2.responses.settings import Settings
from moto.ec2.utils import parse_user_data
from moto.iam.access_control import IAMPolicyStatement, IAMRequestBase, PermissionResult
from moto.kms.responses import KmsResponse
from moto.moto_server.werkzeug_app import DomainDispatcherApplication
from moto.s3.models import s3_backends
from moto.s3.responses import S3Response
from moto.s3control.models import S3ControlBackend
from moto.servicequotas.responses import ServiceQuotasResponse


def wrap(owner, name):
    """Replaces a method by a function that gets the original as its first argument."""

    def install(replacement):
        original = getattr(owner, name)
        setattr(owner, name, lambda *args, **options: replacement(original, *args, **options))

    return install


# DescribeVpcEndpointServices fails for the filter service-name.
@wrap(VPCBackend, "_filter_endpoint_services")
def filter_services(original, _, names, filters, services):
    return original(names, [dict(f, Value=f["Values"]) for f in filters or []], services)


# A launch template's own tags are no part of its data.
@wrap(LaunchTemplateBackend, "create_launch_template")
def create_template(original, self, name, description, data, *args):
    data["TagSpecifications"] = [s for s in data.get("TagSpecifications", []) if s["ResourceType"] != "launch-template"]
    return original(self, name, description, data, *args)


# A group cannot launch from a later version of a template that has user-data.
@wrap(LaunchTemplate, "create_version")
def create_version(original, self, data, description):
    if isinstance(data.get("UserData"), str):
        data["UserData"] = parse_user_data(data["UserData"])
    return original(self, data, description)


# A launch template's tags can change.
LaunchTemplate.tags = property(LaunchTemplate.get_tags, lambda *_: None)


# An update without a mixed instances policy keeps the group's.
@wrap(FakeAutoScalingGroup, "update")
def update_group(original, self, *args, **options):
    before = self.mixed_instances_policy
    original(self, *args, **options)
    if not self.mixed_instances_policy and not options.get("launch_template"):
        self.mixed_instances_policy = before


# A group keeps its maintenance policy and the lifetime of its instances.
def keep_maintenance_policy(original, self):
    answer = original(self)
    group = group_of(self.autoscaling_backend, self._get_param("AutoScalingGroupName"))
    for parameter, field in {"InstanceMaintenancePolicy": "instance_maintenance_policy", "MaxInstanceLifetime": "max_instance_lifetime"}.items():
        if self._get_param(parameter):
            setattr(group, field, self._get_param(parameter))
    return answer


wrap(AutoScalingResponse, "create_auto_scaling_group")(keep_maintenance_policy)
wrap(AutoScalingResponse, "update_auto_scaling_group")(keep_maintenance_policy)


# A group's instances lack their launch template's metadata options, and the security groups of its network interface.
@wrap(FakeAutoScalingGroup, "replace_autoscaling_group_instances")
def launch(original, self, *args):
    original(self, *args)
    data = self.ec2_launch_template.get_version(self.launch_template_version).data
    groups = map(self.autoscaling_backend.ec2_backend.get_security_group_from_id, data["NetworkInterfaces"][0]["Groups"])
    settings = {"metadata_options": MetadataOptions(data["MetadataOptions"]), "security_groups": list(groups)}
    for state in self.instance_states:
        vars(state.instance).update(settings)
        if self.autoscaling_backend.ec2_backend.amis[state.instance.image_id].name.startswith("bad"):  # its node never completes its hook
            state.lifecycle_state = "Pending:Wait"


# An instance's volumes lack the IOPS of their block device mappings.
@wrap(EBSBackend, "create_volume")
def create_volume(original, self, *args, **options):
    if (options.get("volume_type") or "").startswith("io") and not options.get("iops"):
        options["iops"] = 100
    return original(self, *args, **options)


# A hook has no role and no target unless it is given them.
@wrap(LifecycleHook, "__init__")
def new_hook(original, self, *args):
    original(self, *args)
    self.role_arn = self.notification_target_arn = None


def group_of(backend, name):
    if name not in backend.autoscaling_groups:
        raise ValidationError(f"Group {name} not found")
    return backend.autoscaling_groups[name]


# A hook needs its group, and ends with it.
@wrap(AutoScalingBackend, "create_lifecycle_hook")
def put_hook(original, self, **hook):
    group_of(self, hook["as_name"])
    return original(self, **hook)


@wrap(AutoScalingBackend, "delete_auto_scaling_group")
def delete_group(original, self, name):
    for state in group_of(self, name).instance_states:  # Moto terminates only these
        state.lifecycle_state = "InService"
    original(self, name)
    self.lifecycle_hooks = {key: hook for key, hook in self.lifecycle_hooks.items() if hook.auto_scaling_group_name != name}


# Instances that lose a hook get a tag, which the tests look for.
@wrap(AutoScalingBackend, "delete_lifecycle_hook")
def delete_hook(original, self, group, name):
    for state in group_of(self, group).instance_states:
        self.ec2_backend.create_tags([state.instance.id], {"moto:unhooked": name})
    original(self, group, name)


# A hosted zone's ID begins with Z.
@wrap(moto.route53.models, "create_route53_zone_id")
def zone_id(original, *args, **options):
    return "Z" + original(*args, **options)


# A multi-Region key's ID is mrk- and 32 hexadecimal digits.
@wrap(moto.kms.models, "generate_key_id")
def key_id(original, multi_region):
    return "mrk-" + original().replace("-", "") if multi_region else original()


@wrap(KmsResponse, "_validate_cmk_id")
def validate_key_id(original, self, key):
    original(self, "arn:any:key/" + key if key.startswith("mrk-") else key)


# RegisterImage ignores the architecture and the root device.
@wrap(AmisResponse, "register_image")
def register_image(original, self):
    answer = original(self)
    image = self.ec2_backend.amis[answer.result["ImageId"]]
    image.architecture, image.root_device_name = self._get_param("Architecture"), self._get_param("RootDeviceName")
    return answer


# CreateBucket ignores tags.
@wrap(S3Response, "_bucket_response_put")
def create_bucket(original, self, request, name, query):
    answer = original(self, request, name, query)
    if not query and self.body:
        tags = xmltodict.parse(self.body, force_list={"Tag": True})["CreateBucketConfiguration"].get("Tags") or {"Tag": []}
        self.backend.put_bucket_tagging(name, {tag["Key"]: tag["Value"] for tag in tags["Tag"]})
    return answer


# S3 Control looks for a bucket only in the partition aws.
@wrap(S3ControlBackend, "list_tags_for_resource")
def bucket_tags(_, self, arn):
    return s3_backends[self.account_id][arn.split(":")[1]].get_bucket_tagging(arn.split(":")[-1])["Tags"]


# A rule that refers to a group has a description too.
SecurityGroupRule.description = property(lambda self: self.ip_range.get("Description") or self.source_group.get("Description"))


# Moto looks for the service and the caller only in the header Authorization. A presigned request has them in the query.
@wrap(DomainDispatcherApplication, "__call__")
def dispatch(original, self, environ, respond):
    for credential in parse_qs(environ["QUERY_STRING"]).get("X-Amz-Credential", []):
        environ["HTTP_AUTHORIZATION"] = f"AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders=host, Signature=0"
    return original(self, environ, respond)


# Policies bind the instances. The operator's key may do everything, and only GetCallerIdentity is ever presigned.
@wrap(ActionAuthenticatorMixin, "_authenticate_and_authorize_action")
def authorize(original, self, *args):
    presigned, asks_the_time = "X-Amz-Credential" in self.querystring, "Authorization" not in self.headers and self.method == "HEAD"
    if self.get_access_key() != "AKIAOPERATOR00000000" and not presigned and not asks_the_time:
        original(self, *args)


# Moto decodes a query before it checks the signature, and so refuses every listing with a slash in its prefix.
IAMRequestBase.check_signature = lambda _: None


# Moto evaluates no condition here, so the bucket's denial of plain HTTP would deny everything. It knows a request's resource only in S3
# and STS, and would match "*" against the statement's ARNs.
@wrap(IAMPolicyStatement, "is_action_permitted")
def permitted(original, self, action, resource="*", *args):
    if "aws:SecureTransport" in self._statement.get("Condition", {}).get("Bool", {}):
        return PermissionResult.NEUTRAL
    if resource == "*" and not action.startswith("s3:"):
        self._statement = dict(self._statement, Resource="*")
    return original(self, action, resource, *args)


# Moto keeps lifecycle hooks, but has no lifecycle actions. A result becomes a tag of the instance.
def complete_lifecycle_action(self):
    hook = self._get_param("LifecycleHookName")
    if not self.autoscaling_backend.describe_lifecycle_hooks(self._get_param("AutoScalingGroupName"), [hook]):
        raise ValidationError("No active Lifecycle Action found")
    result = {"moto:" + hook: self._get_param("LifecycleActionResult")}
    self.autoscaling_backend.ec2_backend.create_tags([self._get_param("InstanceId")], result)
    return EmptyResult()


# It has no instance refresh either. The request becomes a tag of the group's instances.
def start_instance_refresh(self):
    group = self.autoscaling_backend.autoscaling_groups[self._get_param("AutoScalingGroupName")]
    limits = "{MinHealthyPercentage}-{MaxHealthyPercentage}".format(**self._get_param("Preferences"))
    for state in group.instance_states:
        self.autoscaling_backend.ec2_backend.create_tags([state.instance.id], {"moto:refresh": limits})
    return ActionResult({"InstanceRefreshId": "1"})


# A key's replica lacks the request's settings, calls itself the primary, and is not found by the primary's ARN.
@wrap(KmsResponse, "replicate_key")
def replicate_key(_, self):
    key = self.kms_backend.replicate_key(self._get_param("KeyId").split("/")[-1], self._get_param("ReplicaRegion"))
    key.description, key.policy = self._get_param("Description"), self._get_param("Policy")
    key.multi_region_configuration = dict(key.multi_region_configuration, MultiRegionKeyType="REPLICA")
    key.aliases = {}
    moto.kms.models.kms_backends[self.current_account][key.region].tag_resource(key.id, self._get_param("Tags"))
    return json.dumps({"ReplicaKeyMetadata": key.to_dict()["KeyMetadata"]})


# A bucket's replication is returned without its filter and its keys.
@wrap(S3Response, "get_bucket_replication")
def get_replication(original, self):
    stored = self.backend.get_bucket_replication(self.bucket_name)
    return xmltodict.unparse({"ReplicationConfiguration": stored}) if stored else original(self)


# Moto has no offerings for China. The trial's type is in its price list.
INSTANCE_TYPE_OFFERINGS["availability-zone"]["cn-north-1"] = [
    {"InstanceType": "m6i.large", "LocationType": "availability-zone", "Location": "cn-north-1" + zone} for zone in "abcd"
]

# Moto knows neither EC2's quotas nor the default key for EBS.
ServiceQuotasResponse.get_service_quota = lambda _: json.dumps({"Quota": {"Value": 64.0}})
Settings.get_ebs_default_kms_key_id = lambda _: ActionResult({"KmsKeyId": "alias/aws/ebs"})

AutoScalingResponse.complete_lifecycle_action = complete_lifecycle_action
AutoScalingResponse.record_lifecycle_action_heartbeat = lambda _: EmptyResult()
AutoScalingResponse.start_instance_refresh = start_instance_refresh

server.main(sys.argv[1:])
