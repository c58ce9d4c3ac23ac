package chroniktest

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// readyLine ends the JSON array that the program prints when it is ready.
	readyLine   = "]\n"
	stopTimeout = 30 * time.Second
)

// These variables are meant for the application under test, or for another broker.
var foreignPrefixes = []string{"KAFKA_", "CHRONIK_", "CLUSTER_ID"}

// process is a running `chronik dev`. It ends when its standard input is closed, so also with this process.
type process struct {
	command *exec.Cmd
	// output has both standard output and standard error, so that all warnings arrive before the addresses.
	output *os.File
	// exited is closed when the program has ended.
	exited chan struct{}
}

func startProcess(arguments []string) (*process, error) {
	program, err := findProgram()
	if err != nil {
		return nil, err
	}

	output, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer writer.Close()

	command := exec.Command(program, arguments...)
	command.Env = slices.DeleteFunc(os.Environ(), isForeign)
	command.Stdout = writer
	command.Stderr = writer
	// In its own session, the broker survives Ctrl-C in a debugger.
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}

	// The command keeps this pipe open until Wait returns.
	if _, err = command.StdinPipe(); err == nil {
		err = command.Start()
	}
	if err != nil {
		output.Close()
		return nil, err
	}

	exited := make(chan struct{})
	go func() {
		// The status is in command.ProcessState.
		_ = command.Wait()
		close(exited)
	}()
	return &process{command: command, output: output, exited: exited}, nil
}

// awaitReady returns what the program prints until it is ready.
func (p *process) awaitReady(timeout time.Duration) (string, error) {
	if err := p.output.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return "", err
	}

	reader := bufio.NewReader(p.output)
	output := ""
	for {
		line, err := reader.ReadString('\n')
		output += line

		switch {
		case line == readyLine:
			return output, nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			return "", fmt.Errorf("it was not ready after %v; a busy machine needs a higher timeout", timeout)
		case err != nil:
			return "", p.reasonOfExit(output)
		}
	}
}

func (p *process) reasonOfExit(output string) error {
	if reason := strings.TrimSpace(output); reason != "" {
		return errors.New(reason)
	}

	p.stop()
	return fmt.Errorf("the program ended with %v", p.command.ProcessState)
}

// stop ends the program, and waits until it has deleted its data.
func (p *process) stop() {
	// A signal fails only if the program has ended already.
	_ = p.command.Process.Signal(syscall.SIGTERM)

	select {
	case <-p.exited:
	case <-time.After(stopTimeout):
		_ = p.command.Process.Kill()
		<-p.exited
	}
	p.output.Close()
}

func findProgram() (string, error) {
	chosen := os.Getenv("CHRONIK_BIN")
	if chosen == "" {
		program, err := exec.LookPath("chronik")
		if err != nil {
			return "", errors.New("the program chronik is not in PATH; install it, or set CHRONIK_BIN to its path")
		}
		return program, nil
	}

	program, err := filepath.Abs(chosen)
	if err == nil {
		_, err = exec.LookPath(program)
	}
	if err != nil {
		return "", fmt.Errorf("CHRONIK_BIN=%s is not an executable file; correct or unset the variable", chosen)
	}
	return program, nil
}

func isForeign(variable string) bool {
	return slices.ContainsFunc(foreignPrefixes, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
}
