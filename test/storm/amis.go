package storm

import (
	"context"
	"time"
)

// badAMI is an image on which the API server and the kubelet of a minion do not start. The user-data stands for its fault.
const (
	badAMI      = "ami-000000000000dead2"
	badAMIFault = "roles: {master: {kubernetes: {apiServer: {extraArgs: {v: broken}}}}, minion: {kubelet: {extraArgs: {v: broken}}}}\n"
)

// refreshToBadAMI gives a group a bad AMI without a trial, and sets the AMI back after a while. Its instances then lose their power.
func refreshToBadAMI(group string) action {
	return func(ctx context.Context, s *storm, h *Happening) error {
		if s.hasVolume(group) || s.module().WithoutModule {
			h.note("this group terminates an old instance whatever its successor does")
			return errLeftOut
		}
		how, err := s.module().Refresh(group, false)
		if err != nil {
			return err
		}

		err = s.grow(h, 1, func() error {
			bad := s.Cloud.Group(group).Template
			bad.ImageID, bad.UserData = badAMI, append([]byte(badAMIFault), bad.UserData...)
			s.Cloud.SetTemplate(group, bad)
			return s.Cloud.Refresh(group, how)
		})
		if err == nil {
			pass(ctx, h.Length+time.Minute/2)
			s.Cloud.CancelRefresh(group)
		}

		s.changeLaunch(func(*launchSettings) {}) // the usual templates
		for _, i := range s.Cloud.Instances() {
			if i.ImageID == badAMI && i.Group == group {
				s.kill(i.ID)
			}
		}
		return h.leftOutBy(err)
	}
}
