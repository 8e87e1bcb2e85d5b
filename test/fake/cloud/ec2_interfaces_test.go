package cloud_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/test/fake/cloud"
)

func TestLifeOfAnInterface(t *testing.T) {
	r, ctx := newRegion(t, cloud.Options{}), t.Context()
	i, client := r.launch(t, cloud.InstanceSpec{Type: "m5.large"}), r.ec2()
	id := must[*ec2.CreateNetworkInterfaceOutput](t)(client.CreateNetworkInterface(ctx,
		&ec2.CreateNetworkInterfaceInput{SubnetId: &i.SubnetID, SecondaryPrivateIpAddressCount: aws.Int32(8)})).NetworkInterface.NetworkInterfaceId
	attached := must[*ec2.AttachNetworkInterfaceOutput](t)(client.AttachNetworkInterface(ctx,
		&ec2.AttachNetworkInterfaceInput{NetworkInterfaceId: id, InstanceId: &i.ID, DeviceIndex: aws.Int32(1)}))

	oneMore := &ec2.AssignPrivateIpAddressesInput{NetworkInterfaceId: id, SecondaryPrivateIpAddressCount: aws.Int32(1)}
	added := must[*ec2.AssignPrivateIpAddressesOutput](t)(client.AssignPrivateIpAddresses(ctx, oneMore)).AssignedPrivateIpAddresses
	_, err := client.AssignPrivateIpAddresses(ctx, oneMore)
	wantCode(t, err, "PrivateIpAddressLimitExceeded")
	must[*ec2.UnassignPrivateIpAddressesOutput](t)(client.UnassignPrivateIpAddresses(ctx,
		&ec2.UnassignPrivateIpAddressesInput{NetworkInterfaceId: id, PrivateIpAddresses: []string{*added[0].PrivateIpAddress}}))
	equal(t, "addresses of the second card", len(r.Cards(i)[1].Addresses), 9)

	_, err = client.DeleteNetworkInterface(ctx, &ec2.DeleteNetworkInterfaceInput{NetworkInterfaceId: id})
	wantCode(t, err, "InvalidParameterValue")
	must[*ec2.ModifyNetworkInterfaceAttributeOutput](t)(client.ModifyNetworkInterfaceAttribute(ctx, &ec2.ModifyNetworkInterfaceAttributeInput{
		NetworkInterfaceId: id, Attachment: &types.NetworkInterfaceAttachmentChanges{AttachmentId: attached.AttachmentId, DeleteOnTermination: aws.Bool(true)},
	}))
	r.Terminate(i.ID)
	_, left := r.Interface(*id)
	equal(t, "it outlives its instance", left, false)
}
