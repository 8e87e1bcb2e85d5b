package repository

import (
	"context"
	"errors"
	"os/exec"
	"strings"
)

// Commit returns the commit that is checked out in a directory, and its subject. Both are "" without git. The commit ends in "-dirty" if a
// tracked file has changed, if the directory has a file that git neither tracks nor ignores, or if git does not track one of the shared files.
func Commit(ctx context.Context, dir string, shared []string) (commit, subject string) {
	git := func(args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, "git", append([]string{"--no-optional-locks", "-C", dir}, args...)...).Output()
		return strings.TrimSpace(string(out)), err
	}
	last, err := git("log", "-1", "--no-show-signature", "--format=%H %s")
	if err != nil {
		return "", ""
	}

	tracked, errTracked := git("status", "--porcelain", "--untracked-files=no")
	own, errOwn := git("status", "--porcelain", "--untracked-files=normal", "--", ".")
	err = errors.Join(errTracked, errOwn)
	if len(shared) > 0 && err == nil {
		_, err = git(append([]string{"--literal-pathspecs", "ls-files", "--error-unmatch", "--"}, shared...)...)
	}

	commit, subject, _ = strings.Cut(last, " ")
	if tracked+own != "" || err != nil {
		return commit + "-dirty", "" // the subject is about another change
	}
	return commit, subject
}
