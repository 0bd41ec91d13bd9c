package fleets3_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/internal/testing/s3mock"
)

func TestKeysAreRotatedDuringAnUpload(t *testing.T) {
	path := filepath.Join(t.TempDir(), "credentials")
	save := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Error(err)
		}
	}
	keys := func(access string) string {
		return "[default]\naws_access_key_id = " + access + "\naws_secret_access_key = s\n"
	}
	synctest.Test(t, func(t *testing.T) {
		save(keys(s3mock.AccessKey))
		m := s3mock.New(s3mock.AmazonS3)
		s := mocked(m, func(o *fleets3.Options) { o.AccessKey, o.SecretKey, o.CredentialsFile = "", "", path })
		if err := s.Write(t.Context(), "x", func(w io.Writer) error {
			m.Rotate("second") // before the file has the new key
			time.AfterFunc(10*time.Second, func() { save(keys("second")) })
			return writing([]byte{1}, nil)(w)
		}); err != nil {
			t.Error(err)
		}
		save("[default]\naws_access_key_id = thi")
		if _, err := s.List(t.Context()); err != nil {
			t.Errorf("while the file is half written: %v", err)
		}
		m.Rotate("third")
		if _, err := s.List(t.Context()); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("the error does not name the broken file: %v", err)
		}
	})
}

func TestWhereKeysComeFrom(t *testing.T) {
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{"private": 0o600, "public": 0o644} {
		path := filepath.Join(dir, name)
		if os.WriteFile(path, []byte("[shop]\naws_access_key_id=a\naws_secret_access_key=s"), 0o600) != nil || os.Chmod(path, mode) != nil {
			t.Fatal("the file cannot be written")
		}
	}
	const keys = " AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=s"
	for variables, want := range map[string]string{
		"FLEET_S3_CREDENTIALS_FILE=@private AWS_PROFILE=shop":   "",
		"AWS_SHARED_CREDENTIALS_FILE=@private AWS_PROFILE=shop": "",
		"AWS_SHARED_CREDENTIALS_FILE=@missing" + keys:           "",
		"FLEET_S3_CREDENTIALS_FILE=@private" + keys:             "remove one of them",
		"FLEET_S3_CREDENTIALS_FILE=@private":                    "below [default]",
		"FLEET_S3_CREDENTIALS_FILE=@missing":                    "no such file",
		"FLEET_S3_CREDENTIALS_FILE=@public AWS_PROFILE=shop":    "chmod",
	} {
		env := map[string]string{"AWS_ENDPOINT_URL": "http://127.0.0.1:1"}
		for _, variable := range strings.Fields(variables) {
			name, value, _ := strings.Cut(variable, "=")
			env[name] = strings.Replace(value, "@", dir+"/", 1)
		}
		_, err := fleets3.New("s3://bucket", fleets3.FromEnvironment(func(name string) string { return env[name] }))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", variables, err)
		}
	}
}

var credentialsFiles = []string{
	"[other]\naws_access_key_id = x\n\n[default] ; ours\r\n# aws_access_key_id = y\r\naws_access_key_id = a # new\r\naws_secret_access_key=s/+=\r\n[last]\naws_access_key_id = z",
	"export AWS_ACCESS_KEY_ID='a'\nAWS_SECRET_ACCESS_KEY=\"s/+=\"",
}

func TestFormsOfACredentialsFile(t *testing.T) {
	for _, text := range credentialsFiles {
		if access, secret, err := fleets3.ParseCredentials(text, ""); access != "a" || secret != "s/+=" {
			t.Errorf("%q: %q, %q, %v", text, access, secret, err)
		}
	}
}

// FuzzCredentials checks that keys are taken from the text as they stand, and that an error shows nothing of it.
func FuzzCredentials(f *testing.F) {
	for _, text := range credentialsFiles {
		f.Add(text)
	}
	_, _, constant := fleets3.ParseCredentials("", "")
	f.Fuzz(func(t *testing.T, text string) {
		access, secret, err := fleets3.ParseCredentials(text, "")
		if err != nil && err.Error() != constant.Error() || err == nil && (secret == "" || !strings.Contains(text, access) || !strings.Contains(text, secret)) {
			t.Errorf("%q, %q, %v", access, secret, err)
		}
	})
}
